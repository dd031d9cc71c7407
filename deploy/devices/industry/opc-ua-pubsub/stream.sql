CREATE STREAM opcua (time TIMESTAMP, writer STRING, node STRING, value DOUBLE) OPTIONS (key 'writer, node');
