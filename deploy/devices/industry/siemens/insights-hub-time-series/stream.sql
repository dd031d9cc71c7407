CREATE STREAM mindsphere (time TIMESTAMP, point STRING, value STRING, quality STRING);
