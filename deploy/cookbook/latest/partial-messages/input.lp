bus,bus_id=b1 passengers=12 1800000000
bus,bus_id=b1 speed=31.5 1800000010
bus,bus_id=b2 passengers=40,speed=0 1800000015
