CREATE STREAM mesh (time TIMESTAMP, node BIGINT, latitude_i BIGINT, battery BIGINT) OPTIONS (key 'node');
