CREATE STREAM espeasy (time TIMESTAMP, unit STRING, celsius DOUBLE, humidity DOUBLE, hpa DOUBLE) OPTIONS (key 'unit');
