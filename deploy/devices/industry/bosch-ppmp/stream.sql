CREATE STREAM ppmp (time TIMESTAMP, device STRING, celsius DOUBLE) OPTIONS (key 'device');
