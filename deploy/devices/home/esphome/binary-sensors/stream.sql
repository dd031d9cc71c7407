CREATE STREAM motion (time TIMESTAMP, node STRING, sensor STRING, on BOOLEAN) OPTIONS (key 'node, sensor');
