CREATE STREAM davis (time TIMESTAMP, station STRING, fahrenheit DOUBLE, inhg DOUBLE) OPTIONS (key 'station');
