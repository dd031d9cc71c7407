CREATE STREAM wled (time TIMESTAMP, lamp STRING, brightness BIGINT) OPTIONS (key 'lamp');
