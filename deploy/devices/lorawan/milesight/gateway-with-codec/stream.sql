CREATE STREAM milesight (time TIMESTAMP, eui STRING, celsius DOUBLE, humidity DOUBLE, co2 BIGINT) OPTIONS (key 'eui');
