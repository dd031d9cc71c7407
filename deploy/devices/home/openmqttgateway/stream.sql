CREATE STREAM ble (time TIMESTAMP, mac STRING, model STRING, celsius DOUBLE, humidity DOUBLE, battery BIGINT, rssi BIGINT) OPTIONS (key 'mac');
