-- How much energy is that, from the power?
--
-- Energy is power times time, here watts times seconds. For a meter that counts energy itself, use `counter_increase`.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT window.start AS start, machine_id, integral(power, time) / 3600 / 1000 AS kwh
FROM STREAM machine WATERMARK time DELAY OF INTERVAL 10 SECONDS
GROUP BY window(time, '1 hour'), machine_id
