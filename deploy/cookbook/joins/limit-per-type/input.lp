bus,bus_id=b1 passengers=40 1800000000
bus,bus_id=b2 passengers=40 1800000001
