gps,bus_id=b1 lat=60.17,lon=24.94 1800000000
gps,bus_id=b1 lat=60.161,lon=24.95 1800000060
gps,bus_id=b1 lat=60.25,lon=24.95 1800000900
