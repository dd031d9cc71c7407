CREATE STREAM boiler (time TIMESTAMP, flow DOUBLE, burner BOOLEAN, starts BIGINT);
