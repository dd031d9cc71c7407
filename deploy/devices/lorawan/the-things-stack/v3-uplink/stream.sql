CREATE STREAM ttn (time TIMESTAMP, device STRING, celsius DOUBLE, volts DOUBLE, gateway STRING) OPTIONS (key 'device');
