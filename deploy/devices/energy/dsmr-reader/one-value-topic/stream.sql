CREATE STREAM dsmr (time TIMESTAMP, reading STRING, value DOUBLE) OPTIONS (key 'reading');
