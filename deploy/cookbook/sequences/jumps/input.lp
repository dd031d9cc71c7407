bus,bus_id=b1 passengers=20 1800000000
bus,bus_id=b1 passengers=22 1800000010
bus,bus_id=b1 passengers=80 1800000020
bus,bus_id=b1 passengers=23 1800000030
