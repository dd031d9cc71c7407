door,bus_id=b1 state="closed" 1800000000
bus,bus_id=b1 speed=30 1800000010
door,bus_id=b1 state="open" 1800000020
bus,bus_id=b1 speed=4 1800000030
bus,bus_id=b1 speed=9 1800000040
