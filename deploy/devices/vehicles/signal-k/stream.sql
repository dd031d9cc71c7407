CREATE STREAM signalk (time TIMESTAMP, path STRING, value DOUBLE, source STRING);
