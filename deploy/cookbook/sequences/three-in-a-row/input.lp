bus,bus_id=b1 passengers=95 1800000000
bus,bus_id=b1 passengers=96 1800000010
bus,bus_id=b2 passengers=99 1800000015
bus,bus_id=b1 passengers=97 1800000020
bus,bus_id=b1 passengers=50 1800000030
