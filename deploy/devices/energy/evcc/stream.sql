CREATE STREAM evcc (time TIMESTAMP, key STRING, value STRING) OPTIONS (key 'key');
