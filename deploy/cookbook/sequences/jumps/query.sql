-- Which value jumped?
--
-- The frame ends one row before the current one, so that a jump does not change the mean it is compared with.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT time, bus_id, passengers
FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS
QUALIFY abs(passengers - avg(passengers) OVER (PARTITION BY bus_id ORDER BY time ROWS BETWEEN 10 PRECEDING AND 1 PRECEDING)) > 50
