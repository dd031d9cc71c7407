CREATE STREAM power (time TIMESTAMP, device STRING, watts DOUBLE, amps DOUBLE, on BOOLEAN) OPTIONS (key 'device');
