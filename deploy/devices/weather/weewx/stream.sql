CREATE STREAM weewx (time TIMESTAMP, celsius DOUBLE, wind DOUBLE, direction DOUBLE);
