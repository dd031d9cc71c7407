bus,bus_id=b1 passengers=20,capacity=0 1800000000
bus,bus_id=b2 passengers=20,capacity=50 1800000001
