-- One table for each stateful operator that the bus example does not run on the stream bus.
CREATE STREAMING TABLE deduplicated AS
SELECT route, window.start AS start, avg(passengers) AS mean_load, count(*) AS n
FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS DEDUP BY (bus_id, time)
GROUP BY route, window(time, '60 seconds');

CREATE STREAMING TABLE boardings AS
SELECT * FROM (SELECT bus_id, time, passengers, lag(passengers) OVER (PARTITION BY bus_id ORDER BY time) AS previous
               FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS)
WHERE previous <> passengers;

CREATE STREAMING TABLE shifts AS
SELECT bus_id, session_window.start AS start, session_window.end AS end, count(*) AS n
FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS
GROUP BY bus_id, session_window(time, '300 seconds');
