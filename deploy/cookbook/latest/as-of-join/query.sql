-- What did the other sensor say at that time?
--
-- This is an as-of join: `UNION ALL` merges the streams in time order, and `last_value … IGNORE NULLS` carries the
-- state forward.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT time, bus_id, speed, door FROM (
  SELECT time, bus_id, speed, last_value(state) IGNORE NULLS OVER (PARTITION BY bus_id ORDER BY time) AS door
  FROM (SELECT time, bus_id, speed, CAST(NULL AS STRING) AS state FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS
        UNION ALL
        SELECT time, bus_id, CAST(NULL AS DOUBLE), state FROM STREAM door WATERMARK time DELAY OF INTERVAL 10 SECONDS))
WHERE speed IS NOT NULL
