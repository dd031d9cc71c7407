CREATE STREAM mysensors (time TIMESTAMP, node STRING, child STRING, quantity STRING, value DOUBLE) OPTIONS (key 'node, child, quantity');
