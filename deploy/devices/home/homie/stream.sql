CREATE STREAM homie (time TIMESTAMP, device STRING, property STRING, value STRING) OPTIONS (key 'device, property');
