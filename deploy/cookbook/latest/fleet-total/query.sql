-- How many passengers are on all buses right now?
--
-- The inner query keeps one value per bus. In a streaming table, add `OPTIONS (state_ttl '15 minutes')` to expire
-- silent buses.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT sum(passengers) AS passengers, count(*) AS buses
FROM (SELECT bus_id, max_by(passengers, time) FILTER (WHERE passengers IS NOT NULL) AS passengers
      FROM STREAM bus GROUP BY bus_id)
