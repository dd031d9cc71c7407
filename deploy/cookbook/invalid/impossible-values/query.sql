-- How do I leave out impossible values?
--
-- `FILTER` applies to one column only, so the wrong readings can be counted beside it.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT window.start AS start, avg(speed) FILTER (WHERE speed BETWEEN 0 AND 120) AS speed, count_if(speed NOT BETWEEN 0 AND 120) AS wrong
FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS
GROUP BY window(time, '1 minute')
