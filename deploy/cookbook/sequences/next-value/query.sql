-- What is the next value?
--
-- A row waits for its successor for up to `state_ttl` (24 hours if unset), then gets NULL. For alerts use `lag`, which
-- does not wait.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT time, speed, lead(speed) OVER (PARTITION BY bus_id ORDER BY time) AS next FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS
