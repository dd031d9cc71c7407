CREATE STREAM phone (time TIMESTAMP, user STRING, lat DOUBLE, lon DOUBLE, battery BIGINT) OPTIONS (key 'user');
