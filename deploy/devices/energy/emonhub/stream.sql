CREATE STREAM emon (time TIMESTAMP, node STRING, power1 DOUBLE, power2 DOUBLE, celsius DOUBLE) OPTIONS (key 'node');
