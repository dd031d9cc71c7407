-- When did a state change?
--
-- `QUALIFY` filters after `OVER`, and `WHERE` filters before it. With `NOT state <=> lag(state) OVER k` the first
-- reading counts as a change too.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT time, bus_id, lag(state) OVER k AS before, state
FROM STREAM door WATERMARK time DELAY OF INTERVAL 10 SECONDS
QUALIFY state <> lag(state) OVER k
WINDOW k AS (PARTITION BY bus_id ORDER BY time)
