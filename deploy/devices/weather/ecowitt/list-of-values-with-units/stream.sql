CREATE STREAM ecowitt_list (time TIMESTAMP, station STRING, celsius DOUBLE, humidity DOUBLE, wind DOUBLE) OPTIONS (key 'station');
