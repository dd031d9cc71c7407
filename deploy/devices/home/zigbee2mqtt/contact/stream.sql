CREATE STREAM contact (time TIMESTAMP, door STRING, closed BOOLEAN, battery BIGINT) OPTIONS (key 'door');
