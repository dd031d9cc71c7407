CREATE STREAM lux (time TIMESTAMP, inverter STRING, soc DOUBLE, celsius DOUBLE) OPTIONS (key 'inverter');
