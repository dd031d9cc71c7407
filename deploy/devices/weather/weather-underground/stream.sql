CREATE STREAM wu (time TIMESTAMP, station STRING, fahrenheit DOUBLE, mph DOUBLE) OPTIONS (key 'station');
