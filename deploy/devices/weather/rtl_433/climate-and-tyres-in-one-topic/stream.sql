CREATE STREAM climate (time TIMESTAMP, sensor STRING, celsius DOUBLE, humidity DOUBLE); CREATE STREAM tyre (time TIMESTAMP, id STRING, kpa DOUBLE);
