CREATE STREAM senml (time TIMESTAMP, device STRING, name STRING, value DOUBLE) OPTIONS (key 'device, name');
