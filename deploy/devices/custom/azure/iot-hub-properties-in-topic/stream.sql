CREATE STREAM hub (time TIMESTAMP, device STRING, properties STRING, celsius DOUBLE) OPTIONS (key 'device');
