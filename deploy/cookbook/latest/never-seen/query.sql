-- Which vehicles have never sent anything?
--
-- `LEFT ANTI JOIN` keeps the rows without a match.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --table vehicle=vehicle.csv --input input.lp --unit s --batch-rows 1 \
--       --query query.sql

CREATE STREAMING TABLE last_seen AS
SELECT bus_id, max(time) AS time FROM STREAM bus GROUP BY bus_id;

SELECT bus_id, type FROM vehicle LEFT ANTI JOIN last_seen USING (bus_id)
