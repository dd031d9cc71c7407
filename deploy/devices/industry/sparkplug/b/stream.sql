CREATE STREAM sparkplug_b (time TIMESTAMP, node STRING, device STRING, celsius DOUBLE, online BOOLEAN) OPTIONS (key 'node, device');
