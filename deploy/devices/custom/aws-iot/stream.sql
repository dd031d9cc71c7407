CREATE STREAM shadow (time TIMESTAMP, thing STRING, celsius DOUBLE, version BIGINT) OPTIONS (key 'thing');
