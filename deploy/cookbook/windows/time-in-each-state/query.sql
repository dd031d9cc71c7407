-- How long was a machine in each state, per day?
--
-- The time between two readings counts toward the state of the earlier reading.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT window.start AS day, state, state_duration(true, time) AS lasted
FROM STREAM machine WATERMARK time DELAY OF INTERVAL 10 SECONDS
GROUP BY window(time, '1 day'), machine_id, state
