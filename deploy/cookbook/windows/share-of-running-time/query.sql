-- How long did a machine run, as a share of the hour?
--
-- `CAST` of an interval to BIGINT gives seconds.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT window.start AS start, machine_id, CAST(state_duration(state = 'run', time) AS BIGINT) / 3600 AS share
FROM STREAM machine WATERMARK time DELAY OF INTERVAL 10 SECONDS
GROUP BY window(time, '1 hour'), machine_id
