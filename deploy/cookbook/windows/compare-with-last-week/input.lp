trip,bus_id=b1 event="start" 1799400000
trip,bus_id=b1 event="start" 1799410000
trip,bus_id=b1 event="start" 1799500000
trip,bus_id=b1 event="start" 1800100000
