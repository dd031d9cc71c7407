CREATE STREAM s7 (time TIMESTAMP, plc STRING, id STRING, quality BIGINT, value STRING) OPTIONS (key 'plc, id');
