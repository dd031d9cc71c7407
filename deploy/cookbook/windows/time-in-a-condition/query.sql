-- How long was it full?
--
-- A state lasts until the next reading. Its duration is split across hours, including hours without readings. Only that
-- next reading tells how long the state lasted, so it may revise the row of an hour that has already been emitted. With
-- hourly windows, a streaming table by default accepts such revisions (docs/late-data.md#windows) for about a month.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT window.start AS start, bus_id, state_duration(passengers >= capacity, time) AS was_full
FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS
GROUP BY window(time, '1 hour'), bus_id
