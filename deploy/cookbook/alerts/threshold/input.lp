bus,bus_id=b1 passengers=49,capacity=50 1800000000
bus,bus_id=b1 passengers=50,capacity=50 1800000010
bus,bus_id=b1 passengers=48,capacity=50 1800000020
bus,bus_id=b1 passengers=40,capacity=50 1800000030
