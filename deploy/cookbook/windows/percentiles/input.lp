bus,bus_id=b1 speed=30 1800000000
bus,bus_id=b1 speed=35 1800000001
bus,bus_id=b1 speed=40 1800000002
bus,bus_id=b1 speed=90 1800000003
