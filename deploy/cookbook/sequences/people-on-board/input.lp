door,bus_id=b1,door=front boarded=100,alighted=90 1800000000
door,bus_id=b1,door=rear boarded=50,alighted=40 1800000001
door,bus_id=b1,door=front boarded=110,alighted=92 1800000060
door,bus_id=b1,door=rear boarded=2,alighted=1 1800000061
