CREATE STREAM bus (time TIMESTAMP, id STRING, route STRING, passengers BIGINT, capacity BIGINT)
OPTIONS (key 'id');

CREATE STREAMING TABLE route_load OPTIONS (retention '3 days') AS
SELECT window.start AS start, route, count(*) AS readings, max(passengers) AS peak
FROM STREAM bus WATERMARK time DELAY OF INTERVAL 2 SECONDS
GROUP BY window(time, '10 seconds'), route;

CREATE STREAMING TABLE bus_now OPTIONS (mode 'update') AS
SELECT id, max(time) AS time, max_by(passengers, time) AS passengers FROM STREAM bus GROUP BY id;

CREATE STREAMING TABLE full_bus AS SELECT time, id, passengers FROM STREAM bus WHERE passengers >= capacity;
