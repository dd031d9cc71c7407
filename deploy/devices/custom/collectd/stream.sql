CREATE STREAM computer (time TIMESTAMP, host STRING, load_1 DOUBLE, load_5 DOUBLE, load_15 DOUBLE) OPTIONS (key 'host');
