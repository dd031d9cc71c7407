CREATE STREAM central (time TIMESTAMP, device STRING, celsius DOUBLE, lat DOUBLE) OPTIONS (key 'device');
