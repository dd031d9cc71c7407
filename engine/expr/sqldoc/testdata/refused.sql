-- PARTITION BY window(time
CREATE STREAMING TABLE x AS SELECT ntile(4) OVER (PARTITION BY bus_id ORDER BY time) AS l FROM STREAM bus;
-- ORDER BY the event time
CREATE STREAMING TABLE x AS SELECT rank() OVER (ORDER BY passengers DESC) AS r FROM STREAM bus;
-- write window(time, '1 minute')
CREATE STREAMING TABLE x AS SELECT count(*) AS n FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY tumble(time, INTERVAL 1 MINUTE);
-- write its condition in QUALIFY
CREATE STREAMING TABLE x AS SELECT bus_id, lag(door) OVER (PARTITION BY bus_id ORDER BY time) AS before FROM STREAM bus WHERE before = 'open';
-- write the whole condition in QUALIFY
CREATE STREAMING TABLE x AS SELECT bus_id FROM STREAM bus WHERE lag(door) OVER (PARTITION BY bus_id ORDER BY time) = 'open';
-- WATERMARK time DELAY OF INTERVAL 10 SECONDS
CREATE STREAMING TABLE x OPTIONS (mode 'append') AS SELECT route, count(*) AS n FROM STREAM bus GROUP BY route;
-- mode complete
CREATE STREAMING TABLE x AS SELECT bus_id FROM STREAM bus ORDER BY bus_id;
-- cannot be retracted
CREATE STREAMING TABLE x OPTIONS (mode 'update') AS SELECT bus_id FROM STREAM bus LIMIT 3;
-- bounds the distance
CREATE STREAMING TABLE x AS SELECT t.time FROM STREAM ticket t LEFT JOIN STREAM bus b ON t.bus_id = b.bus_id;
-- declare both as streams
CREATE STREAMING TABLE x AS SELECT bus_id FROM STREAM bus UNION ALL SELECT bus_id FROM vehicle;
-- session_window needs another key
CREATE STREAMING TABLE x AS SELECT session_window.start AS s FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY session_window(time, '1 minute');
-- allowed_lateness is possible only
CREATE STREAMING TABLE x OPTIONS (allowed_lateness '1 hour', mode 'update') AS SELECT route, count(*) AS n FROM STREAM bus GROUP BY route;
-- every replay
CREATE STREAMING TABLE x AS SELECT rand() AS r FROM STREAM bus;
-- reads no stream
CREATE STREAMING TABLE x AS SELECT bus_id FROM vehicle;
-- a missing field is NULL
CREATE STREAM x (time TIMESTAMP NOT NULL);
-- CREATE STREAMING TABLE name AS SELECT
CREATE MATERIALIZED VIEW x AS SELECT 1;
-- FILTER (WHERE
CREATE STREAMING TABLE x AS SELECT * FROM STREAM bus PIVOT (count(*) FOR route IN ('1', '2'));
-- recomputed for each row
CREATE STREAMING TABLE x AS SELECT bus_id FROM STREAM bus b WHERE passengers > (SELECT v.seats FROM vehicle v WHERE v.bus_id = b.bus_id ORDER BY v.seats LIMIT 1);
-- would differ from run to run
SELECT * FROM vehicle TABLESAMPLE (10 PERCENT);
-- unknown option
CREATE STREAMING TABLE x OPTIONS (ttl '1 day') AS SELECT bus_id FROM STREAM bus;
