CREATE STREAM helium (time TIMESTAMP, device STRING, celsius DOUBLE) OPTIONS (key 'device');
