CREATE STREAM hfp (time TIMESTAMP, vehicle STRING, event STRING, route STRING, speed DOUBLE, doors BIGINT, delay BIGINT) OPTIONS (key 'vehicle');
