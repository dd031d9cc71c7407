-- Why is a reading missing in the answer?
--
-- With the query in unguarded.sql, the reading of `b1` is rejected, because its `capacity` of 0 makes the division
-- fail. Guard the division.
--
-- `nullif(capacity, 0)` is NULL for 0, and a division by NULL is NULL. On a core node, the table `bus$rejected` lists
-- the rejected readings, with the reason.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT time, bus_id, passengers / nullif(capacity, 0) AS load FROM STREAM bus
