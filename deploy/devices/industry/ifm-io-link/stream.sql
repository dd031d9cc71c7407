CREATE STREAM iolink (time TIMESTAMP, master STRING, data STRING) OPTIONS (key 'master');
