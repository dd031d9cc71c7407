-- How do I keep hourly values for five years and raw readings for 30 days?
--
-- Declare the stream with `OPTIONS (key 'bus_id', retention '30 days')`. When downsampling, store sums and counts: a
-- mean of means is wrong. See docs/history.md#retention.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

CREATE STREAMING TABLE hourly OPTIONS (retention '5 years') AS
SELECT window.start AS start, bus_id, sum(speed) AS total, count(speed) AS n, max(speed) AS top
FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS
GROUP BY window(time, '1 hour'), bus_id;

SELECT bus_id, sum(total) / sum(n) AS mean, max(top) AS top FROM hourly GROUP BY bus_id
