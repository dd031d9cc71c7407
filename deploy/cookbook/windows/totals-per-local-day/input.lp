trip,bus_id=b1 event="start" 1800050300
trip,bus_id=b2 event="start" 1800050340
trip,bus_id=b1 event="start" 1800050460
