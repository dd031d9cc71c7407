CREATE STREAM thingpark (time TIMESTAMP, eui STRING, payload STRING, snr DOUBLE) OPTIONS (key 'eui');
