bus,bus_id=b1 speed=30 1800000000
bus,bus_id=b1 speed=30 1800000300
bus,bus_id=b1 speed=30 1800000600
bus,bus_id=b1 speed=31 1800000900
