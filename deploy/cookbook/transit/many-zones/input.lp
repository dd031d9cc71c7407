gps,bus_id=b1 lat=60.10,lon=24.94 1800000000
gps,bus_id=b1 lat=60.16,lon=24.94 1800000060
gps,bus_id=b1 lat=60.17,lon=24.94 1800000120
gps,bus_id=b1 lat=60.171,lon=24.94 1800000180
