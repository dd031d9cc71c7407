CREATE STREAM apc (time TIMESTAMP, vehicle STRING, door STRING, passengers_in BIGINT, passengers_out BIGINT) OPTIONS (key 'vehicle, door');
