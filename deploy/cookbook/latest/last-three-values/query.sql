-- What are the last three values of each bus?
--
-- With a third argument, `max_by` returns an array of that many values.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT bus_id, max_by(passengers, time, 3) AS newest_first FROM STREAM bus GROUP BY bus_id
