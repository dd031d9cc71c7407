CREATE STREAM openhab (time TIMESTAMP, item STRING, celsius DOUBLE) OPTIONS (key 'item');
