-- How many different buses were there per hour?
--
-- The count is exact. `approx_count_distinct(bus_id)` needs less memory, and is a few percent off.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT window.start AS start, count(DISTINCT bus_id) AS buses
FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS
GROUP BY window(time, '1 hour')
