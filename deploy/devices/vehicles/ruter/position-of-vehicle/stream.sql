CREATE STREAM ruter (time TIMESTAMP, vehicle STRING, lat DOUBLE, lon DOUBLE, speed DOUBLE) OPTIONS (key 'vehicle');
