CREATE STREAM climate (time TIMESTAMP, device STRING, celsius DOUBLE, humidity DOUBLE, battery BIGINT) OPTIONS (key 'device');
