-- What is unusual for this line, weekday and hour?
--
-- Twelve passengers are normal in the evening, but not on Friday at 8. `PARTITION BY` sets the baseline: the same hour
-- of the last 20 weeks.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT start, line, passengers, a.expected, round(a.score, 1) AS score
FROM (SELECT window.start AS start, line, max(passengers) AS passengers,
             anomaly(max(passengers)) OVER (PARTITION BY line, date_format(window.start, 'E HH') ORDER BY window.start ROWS 20 PRECEDING) AS a
      FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS
      GROUP BY window(time, '1 hour'), line)
WHERE abs(a.score) > 3.5
