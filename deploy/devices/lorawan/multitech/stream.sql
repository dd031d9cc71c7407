CREATE STREAM multitech (time TIMESTAMP, eui STRING, data STRING, rssi BIGINT) OPTIONS (key 'eui');
