bus,line=550 passengers=10 1800000000
bus,line=550 passengers=50 1800003600
bus,line=550 passengers=12 1800007200
