CREATE STREAM p1 (time TIMESTAMP, meter STRING, kwh DOUBLE, gas DOUBLE, gas_time TIMESTAMP) OPTIONS (key 'meter');
