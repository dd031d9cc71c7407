CREATE STREAM battery (time TIMESTAMP, device STRING, level DOUBLE, margin BIGINT) OPTIONS (key 'device');
