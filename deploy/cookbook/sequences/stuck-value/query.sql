-- Which reading does not change any more?
--
-- A value is stuck if its minimum and maximum over the last ten minutes are equal. The second condition leaves out a
-- sensor whose readings do not span ten minutes yet.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT time, bus_id, speed FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS
QUALIFY min(speed) OVER k = max(speed) OVER k AND time - min(time) OVER k >= INTERVAL 10 MINUTES
WINDOW k AS (PARTITION BY bus_id ORDER BY time RANGE BETWEEN INTERVAL 10 MINUTES PRECEDING AND CURRENT ROW)
