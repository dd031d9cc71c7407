bus,bus_id=b1 passengers=10 1800000000
bus,bus_id=b2 passengers=55 1800000001
bus,bus_id=b3 passengers=30 1800000002
bus,bus_id=b4 passengers=54 1800000003
bus,bus_id=b1 passengers=40 1800000030
bus,bus_id=b2 passengers=8 1800000060
