bus,bus_id=b1 passengers=20 1800000000
bus,bus_id=b1 speed=30 1800000200
bus,bus_id=b1 speed=31 1800000400
bus,bus_id=b1 speed=32 1800000700
bus,bus_id=b1 passengers=22 1800000800
