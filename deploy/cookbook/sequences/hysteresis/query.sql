-- How do I switch on at 30 and off at 27?
--
-- Between the two limits `CASE` is NULL, and `IGNORE NULLS` keeps the last state. This is called hysteresis. In an
-- alert rule, use the key `resolve` for hysteresis.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT time, bus_id, speed, last_value(CASE WHEN speed > 30 THEN 'on' WHEN speed < 27 THEN 'off' END) IGNORE NULLS OVER (PARTITION BY bus_id ORDER BY time) AS state
FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS
