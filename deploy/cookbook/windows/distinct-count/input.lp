bus,bus_id=b1 speed=1 1800000000
bus,bus_id=b2 speed=1 1800000001
bus,bus_id=b1 speed=1 1800000002
