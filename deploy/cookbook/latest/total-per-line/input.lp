bus,bus_id=b1,line=550 passengers=12 1800000000
bus,bus_id=b2,line=550 passengers=40 1800000001
bus,bus_id=b3,line=20 passengers=7 1800000002
bus,bus_id=b2,line=20 passengers=41 1800000010
