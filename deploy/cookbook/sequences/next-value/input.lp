bus,bus_id=b1 speed=30 1800000000
bus,bus_id=b1 speed=40 1800000010
