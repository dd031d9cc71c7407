-- What are the start and end of a trip, and how long did it take?
--
-- The inner `WHERE` removes the `stop` events, so that `lag` looks back from an `end` to its `start`. The outer `WHERE`
-- keeps only the `end` events.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT started, time AS ended, bus_id, driver, time - started AS took
FROM (SELECT time, bus_id, event, lag(time) OVER k AS started, lag(driver) OVER k AS driver
      FROM STREAM trip WATERMARK time DELAY OF INTERVAL 10 SECONDS
      WHERE event IN ('start', 'end')
      WINDOW k AS (PARTITION BY bus_id ORDER BY time))
WHERE event = 'end'
