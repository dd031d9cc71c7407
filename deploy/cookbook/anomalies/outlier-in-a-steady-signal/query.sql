-- Which value is an outlier in a steady signal?
--
-- `anomaly` compares each value with the median of those before it, so one wrong value does not change what is
-- expected. The function needs five earlier values. It suits noise around one level, such as a supply voltage or the
-- same hour of each week. On signals with steps, bursts or flat stretches it flags far too many values; use the range
-- rule (deploy/cookbook/anomalies/unusual-value) for such signals.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT time, bus_id, speed, a.expected, round(a.lower, 1) AS lower, round(a.upper, 1) AS upper
FROM (SELECT time, bus_id, speed, anomaly(speed) OVER (PARTITION BY bus_id ORDER BY time ROWS 99 PRECEDING) AS a
      FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS)
WHERE abs(a.score) > 3.5
