-- How long was a bus missing?
--
-- A query emits a row only when a reading arrives, so this query reports the gap only once the bus is back. To be
-- notified during the gap, use an alert (deploy/cookbook/alerts/missing-device).
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT lag(time) OVER k AS last_seen, time AS back, bus_id
FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS
QUALIFY time - lag(time) OVER k > INTERVAL 5 MINUTES
WINDOW k AS (PARTITION BY bus_id ORDER BY time)
