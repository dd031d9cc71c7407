CREATE STREAM battery (time TIMESTAMP, site STRING, soc DOUBLE) OPTIONS (key 'site');
