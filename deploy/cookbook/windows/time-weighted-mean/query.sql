-- What is the mean when readings come irregularly?
--
-- Values are weighted by duration. `'last'` holds each value until the next reading; the default interpolates linearly.
-- For the first hour, `avg(speed)` would give 15.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT window.start AS start, bus_id, time_weighted_avg(speed, time, 'last') AS mean
FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS
GROUP BY window(time, '1 hour'), bus_id
