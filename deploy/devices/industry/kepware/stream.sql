CREATE STREAM kepware (time TIMESTAMP, tag STRING, value DOUBLE, good BOOLEAN);
