-- How long did each state last?
--
-- The inner query keeps the changes only, and a state lasts from one change to the next.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT lag(time) OVER k AS since, time AS until, bus_id, lag(state) OVER k AS state, time - lag(time) OVER k AS lasted
FROM (SELECT time, bus_id, state FROM STREAM door WATERMARK time DELAY OF INTERVAL 10 SECONDS
      QUALIFY NOT state <=> lag(state) OVER (PARTITION BY bus_id ORDER BY time))
QUALIFY lag(time) OVER k IS NOT NULL
WINDOW k AS (PARTITION BY bus_id ORDER BY time)
