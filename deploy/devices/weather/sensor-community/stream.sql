CREATE STREAM air (time TIMESTAMP, sensor STRING, pm10 DOUBLE, pm25 DOUBLE, celsius DOUBLE) OPTIONS (key 'sensor');
