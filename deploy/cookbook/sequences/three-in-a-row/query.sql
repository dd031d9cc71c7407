-- How do I find three in a row?
--
-- If the minimum of three readings is above 90, all three are. `count(*)` excludes the first two readings of a bus,
-- whose frames have fewer than three rows.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT time, bus_id, passengers
FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS
QUALIFY min(passengers) OVER k > 90 AND count(*) OVER k = 3
WINDOW k AS (PARTITION BY bus_id ORDER BY time ROWS 2 PRECEDING)
