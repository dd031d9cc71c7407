CREATE STREAM ruuvi_raw (time TIMESTAMP, mac STRING, rssi BIGINT, celsius DOUBLE, humidity DOUBLE, hpa DOUBLE) OPTIONS (key 'mac');
