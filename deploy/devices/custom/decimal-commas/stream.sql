CREATE STREAM freezer (time TIMESTAMP, logger STRING, celsius DOUBLE, door STRING) OPTIONS (key 'logger');
