bus,bus_id=b1 passengers=20,capacity=50 1800000000
bus,bus_id=b1 passengers=50,capacity=50 1800003000
bus,bus_id=b1 passengers=51,capacity=50 1800003300
bus,bus_id=b1 speed=12 1800003900
bus,bus_id=b1 passengers=30,capacity=50 1800011400
