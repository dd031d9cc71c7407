CREATE STREAM info (time TIMESTAMP, device STRING, ip STRING, update BOOLEAN, celsius DOUBLE, watts DOUBLE) OPTIONS (key 'device');
