CREATE STREAM tempest (time TIMESTAMP, station STRING, wind DOUBLE, celsius DOUBLE, hpa DOUBLE) OPTIONS (key 'station');
