CREATE STREAM freezer (time TIMESTAMP, id STRING, celsius DOUBLE) OPTIONS (key 'id');

CREATE STREAMING TABLE freezer_now OPTIONS (mode 'update') AS
SELECT id, max_by(celsius, time) AS celsius FROM STREAM freezer GROUP BY id;
