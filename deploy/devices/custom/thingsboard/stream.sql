CREATE STREAM tb (time TIMESTAMP, device STRING, celsius DOUBLE) OPTIONS (key 'device');
