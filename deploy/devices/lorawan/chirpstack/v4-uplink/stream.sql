CREATE STREAM lora (time TIMESTAMP, device STRING, eui STRING, celsius DOUBLE, humidity DOUBLE, rssi BIGINT) OPTIONS (key 'eui');
