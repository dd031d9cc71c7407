bus,bus_id=b1 speed=30 1800000000
bus,bus_id=b2 speed=30 1800000100
bus,bus_id=b2 speed=30 1800000400
