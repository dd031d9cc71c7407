door,bus_id=b1 state="closed" 1800000000
door,bus_id=b1 state="closed" 1800000010
door,bus_id=b1 state="open" 1800000020
door,bus_id=b1 state="open" 1800000030
door,bus_id=b1 state="closed" 1800000040
