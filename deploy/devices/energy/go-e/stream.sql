CREATE STREAM charger (time TIMESTAMP, charger STRING, volts DOUBLE, watts DOUBLE) OPTIONS (key 'charger');
