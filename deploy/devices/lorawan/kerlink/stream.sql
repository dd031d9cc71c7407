CREATE STREAM kerlink (time TIMESTAMP, eui STRING, payload STRING, rssi BIGINT) OPTIONS (key 'eui');
