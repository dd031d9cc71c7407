CREATE STREAM fronius (time TIMESTAMP, unit STRING, inverter STRING, watts DOUBLE) OPTIONS (key 'inverter');
