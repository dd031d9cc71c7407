bus,bus_id=b1 speed=30 1800000000
bus,bus_id=b2 speed=30 1800000001
bus,bus_id=b2 speed=30 1800000200
bus,bus_id=b2 speed=30 1800000400
bus,bus_id=b1 speed=30 1800000450
