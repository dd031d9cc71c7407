gps,bus_id=b1 trip_id="day1",lat=60.16,lon=24.95 1800000000
gps,bus_id=b1 trip_id="day1",lat=60.171,lon=24.941 1800000400
gps,bus_id=b2 trip_id="day2",lat=60.16,lon=24.95 1800000540
gps,bus_id=b2 trip_id="day2",lat=60.171,lon=24.941 1800000820
