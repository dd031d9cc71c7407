gps,bus_id=b3 trip_id="round",lat=60.2101,lon=25.08 1800000280
gps,bus_id=b3 trip_id="round",lat=60.21,lon=25.08 1800000300
gps,bus_id=b3 trip_id="round",lat=60.215,lon=25.08 1800000420
gps,bus_id=b3 trip_id="round",lat=60.22,lon=25.08 1800000540
gps,bus_id=b3 trip_id="round",lat=60.215,lon=25.08 1800000660
gps,bus_id=b3 trip_id="round",lat=60.21,lon=25.08 1800000780
