trip,bus_id=b1 event="start",driver="ann" 1800000000
trip,bus_id=b1 event="stop" 1800000300
trip,bus_id=b1 event="end" 1800002550
