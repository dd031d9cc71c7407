-- What is the rate per second?
--
-- The rate is the difference of two values, divided by the difference of their times. For one number per window there
-- is `rate_per_second(km, time)`.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT time, bus_id, round(1000 * (km - lag(km) OVER k) / (unix_seconds(time) - unix_seconds(lag(time) OVER k)), 1) AS metres_per_second
FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS
WINDOW k AS (PARTITION BY bus_id ORDER BY time)
