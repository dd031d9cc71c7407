CREATE STREAM shelly (time TIMESTAMP, device STRING, relay BIGINT, watts DOUBLE) OPTIONS (key 'device, relay');
