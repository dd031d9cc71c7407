-- How does each hour compare with yesterday?
--
-- The join finds the hour that is one day older. `lag(passengers, 24)` would find a wrong hour when one is missing.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

WITH hourly AS (
  SELECT window.start AS start, line, sum(passengers) AS passengers
  FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS
  GROUP BY window(time, '1 hour'), line)
SELECT today.start, today.line, today.passengers, yesterday.passengers AS yesterday
FROM hourly today JOIN hourly yesterday ON today.line = yesterday.line AND yesterday.start = today.start - INTERVAL 1 DAY
