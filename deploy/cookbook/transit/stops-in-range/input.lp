bus,bus_id=b1 lat=60.17,lon=24.94,range_km=3 1800000000
