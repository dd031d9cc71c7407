bus,bus_id=b1 speed=30 1800000000
bus,bus_id=b1 speed=50 1800000010
bus,bus_id=b1 speed=10 1800003600
