CREATE STREAM flow (time TIMESTAMP, source STRING, value DOUBLE);
