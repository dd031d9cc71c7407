CREATE STREAM cpu (time TIMESTAMP, host STRING, idle DOUBLE) OPTIONS (key 'host');
