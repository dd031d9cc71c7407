-- How many passengers are on each line right now?
--
-- The inner query also keeps each bus's latest line. When a bus changes lines, as `b2` does, its passengers move from
-- the old line's total to the new line's.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT line, sum(passengers) AS passengers
FROM (SELECT bus_id, max_by(line, time) AS line, max_by(passengers, time) AS passengers
      FROM STREAM bus GROUP BY bus_id)
GROUP BY line
