CREATE STREAM wise (time TIMESTAMP, module STRING, di1 BOOLEAN, ai1 DOUBLE) OPTIONS (key 'module');
