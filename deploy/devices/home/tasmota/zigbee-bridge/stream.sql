CREATE STREAM zigbee (time TIMESTAMP, device STRING, name STRING, celsius DOUBLE, battery BIGINT) OPTIONS (key 'device');
