CREATE STREAM z_wave (time TIMESTAMP, node STRING, endpoint STRING, celsius DOUBLE) OPTIONS (key 'node, endpoint');
