CREATE STREAM location (time TIMESTAMP, device STRING, lat DOUBLE, lon DOUBLE, source STRING) OPTIONS (key 'device');
