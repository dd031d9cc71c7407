bus,bus_id=b1 passengers=12 1800000000
bus,bus_id=b2 passengers=40 1800000001
bus,bus_id=b1 passengers=15 1800000010
