CREATE STREAM traccar (time TIMESTAMP, device STRING, lat DOUBLE, knots DOUBLE, motion BOOLEAN) OPTIONS (key 'device');
