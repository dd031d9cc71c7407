-- What is the mean of the last ten minutes, every five minutes?
--
-- The third argument is the slide, so each reading counts in two windows.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT window.end AS time, bus_id, avg(speed) AS mean
FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS
GROUP BY window(time, '10 minutes', '5 minutes'), bus_id
