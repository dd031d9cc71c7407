bus,bus_id=b1 speed=30 1800000000
