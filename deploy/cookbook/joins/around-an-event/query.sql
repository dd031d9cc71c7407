-- What happened within 30 seconds of an event?
--
-- The `BETWEEN` condition also limits how long the join has to remember each reading.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT t.time AS braked, b.time, b.bus_id, b.speed
FROM STREAM trip WATERMARK time DELAY OF INTERVAL 1 MINUTE AS t
JOIN STREAM bus WATERMARK time DELAY OF INTERVAL 1 MINUTE AS b
  ON t.bus_id = b.bus_id AND b.time BETWEEN t.time - INTERVAL 30 SECONDS AND t.time + INTERVAL 30 SECONDS
WHERE t.event = 'brake'
