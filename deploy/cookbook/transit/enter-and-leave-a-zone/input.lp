bus,bus_id=b1 lat=60.10,lon=24.94 1800000000
bus,bus_id=b1 lat=60.17,lon=24.94 1800000060
bus,bus_id=b1 lat=60.171,lon=24.941 1800000120
bus,bus_id=b1 lat=60.20,lon=24.94 1800000180
