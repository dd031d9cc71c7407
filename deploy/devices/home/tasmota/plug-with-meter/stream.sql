CREATE STREAM power (time TIMESTAMP, device STRING, watts DOUBLE, kwh DOUBLE) OPTIONS (key 'device');
