CREATE STREAM teslamate (time TIMESTAMP, car BIGINT, key STRING, value STRING) OPTIONS (key 'car, key');
