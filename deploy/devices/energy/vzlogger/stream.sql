CREATE STREAM vz (time TIMESTAMP, channel STRING, value DOUBLE) OPTIONS (key 'channel');
