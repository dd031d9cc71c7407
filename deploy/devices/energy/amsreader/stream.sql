CREATE STREAM ams (time TIMESTAMP, meter STRING, watts BIGINT, l1 DOUBLE) OPTIONS (key 'meter');
