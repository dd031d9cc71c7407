CREATE STREAM wled_state (time TIMESTAMP, lamp STRING, brightness BIGINT) OPTIONS (key 'lamp');
