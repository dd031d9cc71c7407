CREATE STREAM ttn_join (time TIMESTAMP, device STRING, address STRING) OPTIONS (key 'device');
