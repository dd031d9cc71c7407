bus,bus_id=b1 passengers=12 1800000000
bus,bus_id=b1 passengers=12 1800000000
bus,bus_id=b1 passengers=12 1800000010
