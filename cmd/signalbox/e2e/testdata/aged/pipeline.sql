CREATE STREAM bus (time TIMESTAMP, bus STRING, route STRING, passengers BIGINT, door BOOLEAN, speed DOUBLE) OPTIONS (key 'bus');
CREATE STREAM charger (time TIMESTAMP, charger STRING, celsius BIGINT) OPTIONS (key 'charger');
CREATE STREAM beacon (time TIMESTAMP, beacon STRING, volts BIGINT) OPTIONS (key 'beacon');

-- The largest table. The leader is killed while it migrates.
CREATE STREAMING TABLE readings AS SELECT * FROM STREAM bus;

-- Before the upgrade, this one has both plain and compressed rows.
CREATE STREAMING TABLE crowded OPTIONS (compress_after '1 hour') AS
SELECT time, bus, passengers FROM STREAM bus WHERE passengers >= 49;

CREATE STREAMING TABLE route_load AS
SELECT window.start AS start, route, count(*) AS readings, max(passengers) AS peak
FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 SECOND WHERE route <> 'past' GROUP BY window(time, '2 seconds'), route;

CREATE STREAMING TABLE hours AS
SELECT window.start AS start, route, count(*) AS readings, avg(speed) AS speed
FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY window(time, '1 hour'), route;

CREATE STREAMING TABLE days OPTIONS (mode 'update') AS
SELECT window.start AS day, bus, count(*) AS readings, sum(passengers) AS passengers
FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY window(time, '1 day'), bus;

CREATE STREAMING TABLE figures AS
SELECT time, bus, 'on board' AS name, passengers AS n FROM STREAM crowded
UNION ALL SELECT time, bus, 'standing', passengers - 40 FROM STREAM crowded;

CREATE STREAMING TABLE bus_now OPTIONS (mode 'update') AS
SELECT bus, count(*) AS readings, max(time) AS time, max_by(passengers, time) AS passengers FROM STREAM bus GROUP BY bus;

CREATE STREAMING TABLE doors AS
SELECT time, bus, door FROM (
  SELECT time, bus, door, lag(door) OVER (PARTITION BY bus ORDER BY time) AS before
  FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 SECOND)
WHERE door <> before;
