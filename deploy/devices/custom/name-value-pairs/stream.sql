CREATE STREAM arduino (time TIMESTAMP, board STRING, celsius DOUBLE, humidity DOUBLE) OPTIONS (key 'board');
