CREATE STREAM radiator (time TIMESTAMP, room STRING, target DOUBLE, now DOUBLE, valve BIGINT, mode STRING) OPTIONS (key 'room');
