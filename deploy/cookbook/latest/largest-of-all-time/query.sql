-- What are the ten largest values of all time?
--
-- An unbounded stream cannot be sorted, so Signalbox refuses the query in refused.sql. Keep each bus's maximum and sort
-- at query time.
--
-- The table is bounded: one row per bus.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

CREATE STREAMING TABLE peak AS SELECT bus_id, max(passengers) AS passengers FROM STREAM bus GROUP BY bus_id;

SELECT * FROM peak ORDER BY passengers DESC LIMIT 10
