bus,bus_id=b1 speed=30 1800000000
bus,bus_id=b1 speed=32 1800000010
bus,bus_id=b1 speed=29 1800000020
bus,bus_id=b1 speed=31 1800000030
bus,bus_id=b1 speed=30 1800000040
bus,bus_id=b1 speed=70 1800000050
bus,bus_id=b1 speed=31 1800000060
