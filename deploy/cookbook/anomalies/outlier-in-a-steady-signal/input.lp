bus,bus_id=b1 speed=30 1800000000
bus,bus_id=b1 speed=32 1800000060
bus,bus_id=b1 speed=29 1800000120
bus,bus_id=b1 speed=31 1800000180
bus,bus_id=b1 speed=90 1800000240
bus,bus_id=b1 speed=30 1800000300
bus,bus_id=b1 speed=5 1800000360
bus,bus_id=b1 speed=33 1800000420
