CREATE STREAM sparkplug (time TIMESTAMP, device STRING, celsius DOUBLE, running BOOLEAN) OPTIONS (key 'device');
