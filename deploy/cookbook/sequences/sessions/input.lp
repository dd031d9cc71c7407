bus,bus_id=b1 km=100 1800000000
bus,bus_id=b1 km=103 1800000200
bus,bus_id=b1 km=104 1800000400
bus,bus_id=b1 km=104 1800002000
bus,bus_id=b1 km=109 1800002200
