CREATE STREAM milesight_raw (time TIMESTAMP, device STRING, counter BIGINT, data STRING, snr DOUBLE) OPTIONS (key 'device');
