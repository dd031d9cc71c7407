CREATE STREAM rtl (time TIMESTAMP, device STRING, value STRING) OPTIONS (key 'device');
