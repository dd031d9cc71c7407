CREATE STREAM press (time TIMESTAMP, machine STRING, tons DOUBLE) OPTIONS (key 'machine');
