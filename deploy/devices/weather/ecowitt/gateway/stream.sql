CREATE STREAM ecowitt (time TIMESTAMP, station STRING, fahrenheit DOUBLE, humidity BIGINT, rain DOUBLE) OPTIONS (key 'station');
