gps,bus_id=b3 trip_id="round",lat=60.2101,lon=25.08 1800000300
gps,bus_id=b3 trip_id="round",lat=60.217,lon=25.0801 1800000420
gps,bus_id=b3 trip_id="round",lat=60.2199,lon=25.08 1800000480
gps,bus_id=b3 trip_id="round",lat=60.213,lon=25.0799 1800000600
gps,bus_id=b3 trip_id="round",lat=60.2102,lon=25.08 1800000660
