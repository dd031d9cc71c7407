-- How many have boarded so far today?
--
-- Partitioning by local day resets the sum at midnight. Here `boarded` is a delta, not a counter.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT time, bus_id, sum(boarded) OVER (PARTITION BY bus_id, date_trunc('DAY', from_utc_timestamp(time, 'Europe/Helsinki')) ORDER BY time) AS today
FROM STREAM door WATERMARK time DELAY OF INTERVAL 10 SECONDS
