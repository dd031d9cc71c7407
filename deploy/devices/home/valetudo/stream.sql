CREATE STREAM valetudo (time TIMESTAMP, robot STRING, battery DOUBLE, status STRING) OPTIONS (key 'robot');
