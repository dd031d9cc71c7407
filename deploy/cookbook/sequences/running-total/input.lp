door,bus_id=b1 boarded=3 1800050000
door,bus_id=b1 boarded=4 1800050340
door,bus_id=b1 boarded=5 1800050460
