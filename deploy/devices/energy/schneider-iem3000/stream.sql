CREATE STREAM iem (time TIMESTAMP, name STRING, kw DOUBLE, kwh DOUBLE, volts DOUBLE) OPTIONS (key 'name');
