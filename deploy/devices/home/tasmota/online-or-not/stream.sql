CREATE STREAM device_online (time TIMESTAMP, device STRING, state STRING) OPTIONS (key 'device');
