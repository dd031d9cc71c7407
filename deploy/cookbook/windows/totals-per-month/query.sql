-- What are the totals per month?
--
-- A row comes when its month is over. `CAST(time AS DATE)` and `year(time), month(time)` work in the same way.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT date_format(time, 'yyyy-MM') AS month, machine_id, count(*) AS readings, max(power) AS peak
FROM STREAM machine WATERMARK time DELAY OF INTERVAL 10 SECONDS
GROUP BY date_format(time, 'yyyy-MM'), machine_id
