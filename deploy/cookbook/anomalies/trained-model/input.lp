bus,bus_id=b1,line=550 passengers=95,speed=8 1800000000
bus,bus_id=b2,line=20 passengers=30,speed=35 1800000005
