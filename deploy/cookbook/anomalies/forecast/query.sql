-- What will the next hours bring?
--
-- The third argument of `forecast` is the season: the number of rows after which the pattern repeats. Here it is 4,
-- because a day has four six-hour windows. For hourly data use 24, or 168 for a weekly pattern. `forecast` returns NULL
-- until it has seen two seasons. Empty windows do not shift the season.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT window.start AS start, max(passengers) AS passengers, round(forecast(max(passengers), 0, 4) OVER k) AS expected,
       round(forecast(max(passengers), 1, 4) OVER k) AS next, round(forecast(max(passengers), 2, 4) OVER k) AS after_next
FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS
GROUP BY window(time, '6 hours')
WINDOW k AS (ORDER BY window.start)
