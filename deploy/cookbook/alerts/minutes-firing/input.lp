bus,bus_id=b1 passengers=82,capacity=80 1800000000
bus,bus_id=b1 passengers=95,capacity=80 1800000120
bus,bus_id=b1 passengers=40,capacity=80 1800000300
bus,bus_id=b2 passengers=61,capacity=60 1800000420
bus,bus_id=b1 passengers=80,capacity=80 1800000480
bus,bus_id=b1 passengers=10,capacity=80 1800000600
