CREATE STREAM thingspeak (time TIMESTAMP, channel STRING, celsius DOUBLE, status STRING) OPTIONS (key 'channel');
