CREATE STREAM tank (time TIMESTAMP, tank STRING, litres DOUBLE) OPTIONS (key 'tank');
