-- What did it cost, when the price changes?
--
-- Each reading finds the price that held at its time.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --table price=price.csv --input input.lp --unit s --batch-rows 1 \
--       --query query.sql

SELECT m.time, m.machine_id, m.power * p.cents / 1000 AS cents_per_hour
FROM STREAM machine m JOIN price p ON m.time >= p.since AND m.time < p.until
