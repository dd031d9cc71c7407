CREATE STREAM relay (time TIMESTAMP, device STRING, relay STRING, state STRING) OPTIONS (key 'device, relay');
