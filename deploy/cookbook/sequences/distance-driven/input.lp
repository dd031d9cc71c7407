bus,bus_id=b1 lat=60.17,lon=24.94 1800000000
bus,bus_id=b1 lat=60.18,lon=24.94 1800000060
bus,bus_id=b1 lat=60.18,lon=24.96 1800000120
