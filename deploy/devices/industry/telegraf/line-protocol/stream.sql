CREATE STREAM modbus_line (time TIMESTAMP, host STRING, name STRING, flow DOUBLE, valve BIGINT);
