trip,bus_id=b1 event="brake" 1800000000
bus,bus_id=b1 speed=52 1799999990
bus,bus_id=b1 speed=3 1800000020
bus,bus_id=b1 speed=30 1800000200
