CREATE STREAM ebus (time TIMESTAMP, circuit STRING, message STRING, field STRING, value DOUBLE) OPTIONS (key 'circuit, message, field');
