CREATE STREAM netio (time TIMESTAMP, device STRING, socket STRING, on BOOLEAN, load DOUBLE) OPTIONS (key 'device, socket');
