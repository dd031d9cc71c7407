-- What are the top three per minute?
--
-- `row_number()` starts again in each window. `LIMIT 3` would give three rows in all.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT start, place, bus_id, peak FROM (
  SELECT window.start AS start, bus_id, max(passengers) AS peak,
         row_number() OVER (PARTITION BY window ORDER BY max(passengers) DESC, bus_id) AS place
  FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS
  GROUP BY window(time, '1 minute'), bus_id)
WHERE place <= 3
