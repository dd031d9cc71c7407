-- What is the latest value of each bus, although messages are partial?
--
-- Missing fields are NULL, and `FILTER` keeps the last non-NULL value.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT bus_id, max(time) AS time,
       max_by(passengers, time) FILTER (WHERE passengers IS NOT NULL) AS passengers,
       max_by(speed, time) FILTER (WHERE speed IS NOT NULL) AS speed
FROM STREAM bus GROUP BY bus_id
