CREATE STREAM esphome (time TIMESTAMP, node STRING, sensor STRING, value DOUBLE) OPTIONS (key 'node, sensor');
