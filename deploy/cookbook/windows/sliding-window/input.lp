bus,bus_id=b1 speed=10 1800000000
bus,bus_id=b1 speed=20 1800000310
bus,bus_id=b1 speed=60 1800000700
