trip,bus_id=b1 event="emergency" 1800000000
trip,bus_id=b2 event="start" 1800000400
