-- Which messages are missing?
--
-- A jump in the device's sequence number reveals the gap.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT time, machine_id, lag(n) OVER k + 1 AS first_missing, n - 1 AS last_missing
FROM STREAM machine WATERMARK time DELAY OF INTERVAL 10 SECONDS
QUALIFY n > lag(n) OVER k + 1
WINDOW k AS (PARTITION BY machine_id ORDER BY time)
