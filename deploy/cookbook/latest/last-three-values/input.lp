bus,bus_id=b1 passengers=10 1800000000
bus,bus_id=b1 passengers=11 1800000010
bus,bus_id=b1 passengers=12 1800000020
bus,bus_id=b1 passengers=13 1800000030
