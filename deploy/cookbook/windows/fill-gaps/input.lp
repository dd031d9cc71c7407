bus,bus_id=b1 speed=20 1800000000
bus,bus_id=b1 speed=50 1800000180
