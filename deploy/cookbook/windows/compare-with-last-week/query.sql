-- Which day has less than half of the same day last week, also a day with nothing at all?
--
-- A day without trips has no row, so the join starts from last week's rows. To run the comparison continuously, use
-- `FROM STREAM per_day w LEFT JOIN per_day d …` and exclude unfinished days with
-- `AND w.day + INTERVAL 8 DAYS <= now()`.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

CREATE STREAMING TABLE per_day OPTIONS (mode 'update') AS
SELECT window.start AS day, count(*) AS trips
FROM STREAM trip WATERMARK time DELAY OF INTERVAL 10 SECONDS
GROUP BY window(time, '1 day');

SELECT w.day + INTERVAL 7 DAYS AS day, coalesce(d.trips, 0) AS trips, w.trips AS week_before
FROM per_day w LEFT JOIN per_day d ON d.day = w.day + INTERVAL 7 DAYS
WHERE coalesce(d.trips, 0) < w.trips / 2
ORDER BY day
