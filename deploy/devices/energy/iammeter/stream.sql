CREATE STREAM iammeter (time TIMESTAMP, meter STRING, phase BIGINT, volts DOUBLE, watts DOUBLE) OPTIONS (key 'meter, phase');
