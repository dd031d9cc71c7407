CREATE STREAM fmb (time TIMESTAMP, imei STRING, latlng STRING, speed BIGINT, ignition BOOLEAN, millivolts BIGINT) OPTIONS (key 'imei');
