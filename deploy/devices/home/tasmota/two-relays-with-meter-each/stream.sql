CREATE STREAM power (time TIMESTAMP, device STRING, channel BIGINT, watts DOUBLE, amps DOUBLE) OPTIONS (key 'device, channel');
