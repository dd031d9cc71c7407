-- Is the forecast better than the same time last week?
--
-- The query joins each window `t` with two earlier ones. `f` is the window in which the forecast for `t` was made, so
-- `INTERVAL 6 HOURS` must match how far ahead the forecast looks (its horizon), here one row. `s` is the baseline: the
-- same window one season earlier, here `INTERVAL 1 DAY`. For half-hourly data with a weekly season, use
-- `INTERVAL 7 DAYS` and `forecast(x, ahead, 336, 0.01, 0, 0.3)`, where `x` is your value and `ahead` is the horizon in
-- rows.
--
-- The last three arguments of `forecast` are the smoothing factors for level, trend and season. The recipe sets the
-- level factor to 0.01. Its default of 0.3 follows every passing deviation, which helps only for the next step or two.
--
-- The following table shows the mean absolute error on the series `nyc_taxi` of the Numenta Anomaly Benchmark, after
-- four weeks of warm-up. The smoothing factors were chosen on that series, so check them on your own data:
--
--   Horizon                                  30 min    3 h    6 h   12 h   24 h
--   same time last week                       1,541  1,541  1,541  1,541  1,541
--   `forecast(x, ahead, 336, 0.01, 0, 0.3)`   1,307  1,357  1,382  1,417  1,500
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

CREATE STREAMING TABLE predicted AS
SELECT window.start AS start, max(passengers) AS actual,
       forecast(max(passengers), 1, 4, 0.01, 0, 0.3) OVER (ORDER BY window.start) AS next
FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS GROUP BY window(time, '6 hours');

SELECT round(avg(abs(t.actual - f.next)), 1) AS forecast_error, round(avg(abs(t.actual - s.actual)), 1) AS baseline_error
FROM predicted t
JOIN predicted f ON f.start = t.start - INTERVAL 6 HOURS
JOIN predicted s ON s.start = t.start - INTERVAL 1 DAY
WHERE f.next IS NOT NULL
