bus,bus_id=b1 speed=90 1800000000
bus,bus_id=b1 speed=50 1800000010
bus,bus_id=b1 speed=91 1800000020
bus,bus_id=b1 speed=92 1800000040
bus,bus_id=b1 speed=93 1800000055
