-- What are the totals per local day?
--
-- A day in Helsinki begins at 22:00 UTC in winter and at 21:00 in summer. The column `day` is local time.
-- `window(time, '1 day')` is a day of UTC.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT date_trunc('DAY', from_utc_timestamp(time, 'Europe/Helsinki')) AS day, count(*) AS trips
FROM STREAM trip WATERMARK time DELAY OF INTERVAL 10 SECONDS
GROUP BY date_trunc('DAY', from_utc_timestamp(time, 'Europe/Helsinki'))
