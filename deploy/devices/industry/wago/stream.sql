CREATE STREAM wago (time TIMESTAMP, collection BIGINT, tag STRING, value DOUBLE) OPTIONS (key 'collection, tag');
