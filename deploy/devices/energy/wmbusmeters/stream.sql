CREATE STREAM water (time TIMESTAMP, name STRING, m3 DOUBLE, status STRING) OPTIONS (key 'name');
