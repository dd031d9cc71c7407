-- Why is a reading missing in the answer?
--
-- This query loses a reading to a division by zero. query.sql guards the division.
--
-- Run it in this folder. The output is in unguarded.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query unguarded.sql

SELECT time, bus_id, passengers / capacity AS load FROM STREAM bus
