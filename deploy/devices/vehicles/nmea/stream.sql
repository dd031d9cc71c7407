CREATE STREAM nmea (time TIMESTAMP, ship STRING, fix BOOLEAN, latitude DOUBLE, longitude DOUBLE, kmh DOUBLE, altitude DOUBLE) OPTIONS (key 'ship');
