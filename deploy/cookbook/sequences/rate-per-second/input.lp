bus,bus_id=b1 km=100 1800000000
bus,bus_id=b1 km=100.2 1800000010
bus,bus_id=b1 km=100.5 1800000040
