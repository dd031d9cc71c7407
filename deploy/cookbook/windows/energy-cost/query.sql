-- What does the energy cost, with a price for each hour?
--
-- The interval between readings is split at the price change: 1 kWh at 10 cents and 0.5 kWh at 40.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --table price=price.csv --input input.lp --unit s --batch-rows 1 \
--       --query query.sql

SELECT window.start AS day, sum(kwh * cents) AS cents
FROM (SELECT window, cents, integral(power, time) / 3600 / 1000 AS kwh
      FROM STREAM machine WATERMARK time DELAY OF INTERVAL 10 SECONDS
      JOIN price ON time >= since AND time < until
      GROUP BY window(time, '1 day'), cents)
GROUP BY window
