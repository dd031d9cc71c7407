bus,bus_id=b1 speed=25 1800000000
bus,bus_id=b1 speed=31 1800000010
bus,bus_id=b1 speed=28 1800000020
bus,bus_id=b1 speed=26 1800000030
bus,bus_id=b1 speed=29 1800000040
