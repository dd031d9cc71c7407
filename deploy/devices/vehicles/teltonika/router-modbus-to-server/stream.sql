CREATE STREAM modbus (time TIMESTAMP, name STRING, address STRING, value DOUBLE) OPTIONS (key 'name');
