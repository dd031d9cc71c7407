bus,bus_id=b1 speed=10 1800000000
bus,bus_id=b1 speed=20 1800003000
bus,bus_id=b1 speed=30 1800004200
