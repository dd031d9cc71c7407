-- Which value is unusual for this bus?
--
-- Start with this rule: a value is unusual if it lies more than 5 % outside the range of the last 2,000 values. The
-- cookbook calls it the "range rule".
--
-- `seen` counts the earlier values. For real data, raise its minimum from 5 to a few hundred. The 2,000 rows should
-- cover the signal's whole cycle, so downsample fast signals first: at one row every five minutes, 2,000 rows cover a
-- week. An outlier widens the range for as long as it is among the last 2,000 rows. For an alert, see
-- deploy/cookbook/alerts/unusual-value.
--
-- On 29 of the 58 series of the Numenta Anomaly Benchmark (https://github.com/numenta/NAB), with Numenta's labels, this
-- rule finds 36 of 61 incidents and starts 44 false alerts. It scores 59.1 of 100, with the same parameters for all
-- series.
--
-- For these figures, `signalbox replay` computes how far each value lies outside the range, as a share of the range's
-- width. The counts of incidents and false alerts use the rule's threshold for that share, 5 %. The score does not: it
-- comes from the benchmark's scorer (standard profile), which picks a single threshold itself and leaves out the start
-- of each series.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT time, bus_id, speed, low, high
FROM (SELECT time, bus_id, speed, min(speed) OVER k AS low, max(speed) OVER k AS high, count(speed) OVER k AS seen
      FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS
      WINDOW k AS (PARTITION BY bus_id ORDER BY time ROWS BETWEEN 2000 PRECEDING AND 1 PRECEDING))
WHERE seen >= 5 AND greatest(speed - high, low - speed) > 0.05 * (high - low)
