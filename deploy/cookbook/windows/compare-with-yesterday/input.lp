bus,line=550 passengers=10 1800000000
bus,line=550 passengers=50 1800003600
bus,line=550 passengers=12 1800086400
bus,line=550 passengers=20 1800090000
