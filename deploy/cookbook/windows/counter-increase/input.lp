door,bus_id=b1 boarded=100 1800000000
door,bus_id=b1 boarded=130 1800003000
door,bus_id=b1 boarded=150 1800003900
door,bus_id=b1 boarded=4 1800005000
