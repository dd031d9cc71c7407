CREATE STREAM loriot (time TIMESTAMP, eui STRING, data STRING, frequency BIGINT) OPTIONS (key 'eui');
