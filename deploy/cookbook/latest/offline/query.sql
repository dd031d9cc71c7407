-- Who is offline?
--
-- The table keeps each bus's last timestamp. Because the example replays recorded readings, the query takes the newest
-- timestamp of any bus as the current time. With live readings, replace the subquery with `now()`, or use an absence
-- alert (deploy/cookbook/alerts/missing-device).
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

CREATE STREAMING TABLE last_seen AS
SELECT bus_id, max(time) AS time FROM STREAM bus GROUP BY bus_id;

SELECT bus_id, time FROM last_seen
WHERE time < (SELECT max(time) FROM last_seen) - INTERVAL 5 MINUTES
