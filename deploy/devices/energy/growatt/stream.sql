CREATE STREAM growatt (time TIMESTAMP, inverter STRING, buffered STRING, pv BIGINT, status BIGINT) OPTIONS (key 'inverter');
