CREATE STREAM available (time TIMESTAMP, device STRING, state STRING) OPTIONS (key 'device');
