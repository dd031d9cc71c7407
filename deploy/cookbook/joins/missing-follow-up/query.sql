-- Which start was not followed by a ready within five minutes?
--
-- `LEFT JOIN` emits an unmatched start once its five minutes have passed.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT a.time, a.machine_id
FROM STREAM machine WATERMARK time DELAY OF INTERVAL 10 SECONDS AS a
LEFT JOIN STREAM machine WATERMARK time DELAY OF INTERVAL 10 SECONDS AS b
  ON a.machine_id = b.machine_id AND b.state = 'ready' AND b.time BETWEEN a.time AND a.time + INTERVAL 5 MINUTES
WHERE a.state = 'start' AND b.time IS NULL
