-- What speed do 95 % of the readings stay below?
--
-- An array of fractions computes several percentiles in one pass.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT window.start AS start, percentile_approx(speed, array(0.5, 0.95)) AS median_and_p95
FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS
GROUP BY window(time, '1 minute')
