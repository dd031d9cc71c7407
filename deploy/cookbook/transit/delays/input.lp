gps,bus_id=b1 trip_id="day1",lat=60.16,lon=24.95 1800000000
gps,bus_id=b3 trip_id="round",lat=60.21,lon=25.08 1800000300
gps,bus_id=b3 trip_id="round",lat=60.215,lon=25.08 1800000420
gps,bus_id=b3 trip_id="round",lat=60.22,lon=25.08 1800000540
gps,bus_id=b3 trip_id="round",lat=60.215,lon=25.08 1800000660
gps,bus_id=b3 trip_id="round",lat=60.21,lon=25.08 1800000780
gps,bus_id=b2 trip_id="night",lat=60.16,lon=24.95 1800054750
