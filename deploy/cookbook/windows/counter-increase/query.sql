-- How much did a counter rise per hour?
--
-- The counter rose by 20 between 08:50 and 09:05. That increase is split in proportion to time: 13 for the first hour,
-- and 7 for the second. The parts are integers, because `boarded` is an integer column. The drop from 150 to 4 counts
-- as a reset to 0, and so adds 4.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT window.start AS start, bus_id, counter_increase(boarded, time) AS boarded
FROM STREAM door WATERMARK time DELAY OF INTERVAL 10 SECONDS
GROUP BY window(time, '1 hour'), bus_id
