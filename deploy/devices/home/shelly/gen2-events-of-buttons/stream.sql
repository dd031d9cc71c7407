CREATE STREAM button (time TIMESTAMP, device STRING, button STRING, event STRING) OPTIONS (key 'device');
