CREATE STREAM airgradient (time TIMESTAMP, serial STRING, co2 BIGINT, pm25 DOUBLE, celsius DOUBLE) OPTIONS (key 'serial');
