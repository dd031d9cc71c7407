CREATE STREAM thermometer (time TIMESTAMP, device STRING, sensor STRING, id STRING, celsius DOUBLE) OPTIONS (key 'device, sensor');
