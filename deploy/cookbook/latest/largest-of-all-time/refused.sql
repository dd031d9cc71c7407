-- What are the ten largest values of all time?
--
-- Signalbox refuses this query, because a stream cannot be sorted. query.sql has one that works.
--
-- Run it in this folder. The output is in refused.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query refused.sql

SELECT bus_id, passengers FROM STREAM bus ORDER BY passengers DESC LIMIT 10
