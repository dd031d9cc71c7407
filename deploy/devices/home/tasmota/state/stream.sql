CREATE STREAM device_state (time TIMESTAMP, device STRING, on BOOLEAN, uptime BIGINT, rssi BIGINT) OPTIONS (key 'device');
