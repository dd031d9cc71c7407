CREATE STREAM lora (time TIMESTAMP, device STRING, celsius DOUBLE, battery DOUBLE) OPTIONS (key 'device');
