CREATE STREAM logo (time TIMESTAMP, plc STRING, running BIGINT, level BIGINT) OPTIONS (key 'plc');
