CREATE STREAM soil (time TIMESTAMP, device STRING, water DOUBLE, celsius DOUBLE, conductivity BIGINT) OPTIONS (key 'device');
