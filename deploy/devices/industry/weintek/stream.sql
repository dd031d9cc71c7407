CREATE STREAM weintek (time TIMESTAMP, celsius DOUBLE, alarm BOOLEAN);
