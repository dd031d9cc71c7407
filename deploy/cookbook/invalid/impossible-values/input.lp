bus,bus_id=b1 speed=20 1800000000
bus,bus_id=b1 speed=-127 1800000010
bus,bus_id=b1 speed=40 1800000020
