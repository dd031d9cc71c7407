CREATE STREAM dtu (time TIMESTAMP, inverter STRING, channel STRING, metric STRING, value DOUBLE) OPTIONS (key 'inverter, channel, metric');
CREATE STREAM dtu_info (time TIMESTAMP, inverter STRING, item STRING, value STRING) OPTIONS (key 'inverter, item');
CREATE STREAM dtu_heap (time TIMESTAMP, item STRING, bytes BIGINT) OPTIONS (key 'item');
