CREATE STREAM umh (time TIMESTAMP, asset STRING, state BIGINT) OPTIONS (key 'asset');
