-- How do I get a row for minutes without readings?
--
-- Empty windows have no row. Fill gaps at query time: `sequence` generates every minute.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

CREATE STREAMING TABLE per_minute AS
SELECT window.start AS start, count(*) AS readings
FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS
GROUP BY window(time, '1 minute');

SELECT m.start, coalesce(p.readings, 0) AS readings
FROM (SELECT explode(sequence(min(start), max(start), INTERVAL 1 MINUTE)) AS start FROM per_minute) m
LEFT JOIN per_minute p ON p.start = m.start
ORDER BY m.start
