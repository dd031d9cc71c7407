-- How does each hour compare with the hour before?
--
-- `lag` is the value of the row before. It is NULL in the first row.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT start, line, passengers, passengers - lag(passengers) OVER (PARTITION BY line ORDER BY start) AS more
FROM (SELECT window.start AS start, line, sum(passengers) AS passengers
      FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS
      GROUP BY window(time, '1 hour'), line)
