-- What is the first reading of the day?
--
-- `min_by(km, time)` is the `km` of the earliest reading. On a stream, `first(km)` gives the same result.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT date_trunc('DAY', from_utc_timestamp(time, 'Europe/Helsinki')) AS day, bus_id, min(time) AS time, min_by(km, time) AS km
FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS
GROUP BY date_trunc('DAY', from_utc_timestamp(time, 'Europe/Helsinki')), bus_id
