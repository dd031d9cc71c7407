bus,bus_id=b1 passengers=30 1800000000
bus,bus_id=b2 passengers=70 1800000010
bus,bus_id=b3 passengers=50 1800000020
