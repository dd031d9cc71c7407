-- What is the rolling mean of the last ten minutes?
--
-- A `RANGE` frame covers a period of time, whereas a `ROWS` frame covers a number of readings. The query gives one row
-- for each reading.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT time, bus_id, avg(speed) OVER (PARTITION BY bus_id ORDER BY time RANGE BETWEEN INTERVAL 10 MINUTES PRECEDING AND CURRENT ROW) AS mean
FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS
