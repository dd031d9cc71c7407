-- How far did a bus drive, from its positions?
--
-- The distance of a drive is the sum of the distances from each position to the next.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT window.start AS start, bus_id, round(sum(metres)) AS metres
FROM (SELECT time, bus_id, geo_distance(lag(lat) OVER k, lag(lon) OVER k, lat, lon) AS metres
      FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS
      WINDOW k AS (PARTITION BY bus_id ORDER BY time))
GROUP BY window(time, '1 hour'), bus_id
