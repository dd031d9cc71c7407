CREATE STREAM sensecap (time TIMESTAMP, device STRING, celsius DOUBLE, humidity DOUBLE) OPTIONS (key 'device');
