-- How full will the bus be at its next stops?
--
-- The table `change` forecasts the net change in passengers at each stop: those who board minus those who alight. The
-- recursive query starts with the people who are on board now, follows the stops in `leg`, and adds the forecast change
-- at each stop. For comparison, `as_last_time` adds the change that was last seen at each stop instead.
--
-- The bus, its stops and the 15 people on board are from a recording of Helsinki Region Transport (HSL
-- (https://github.com/HSLdevcom/transitdata-partial-apc-expander-combiner), EUPL-1.2). In the recording, 2 and then 20
-- people were on board at the next two stops. The readings of the earlier days are made up.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --table leg=leg.csv --input input.lp --unit s --batch-rows 1 \
--       --query query.sql

CREATE STREAMING TABLE bus_now AS
SELECT bus_id, max_by(line, time) AS line, max_by(stop, time) AS stop, max_by(passengers, time) AS passengers
FROM STREAM call GROUP BY bus_id;

CREATE STREAMING TABLE change AS
SELECT line, stop, max_by(expected, time) AS expected, max_by(last, time) AS last
FROM (SELECT time, line, stop, boarded - alighted AS last, forecast(boarded - alighted, 1) OVER (PARTITION BY line, stop ORDER BY time) AS expected FROM STREAM call)
GROUP BY line, stop;

WITH RECURSIVE ahead (bus_id, line, stop, stops, passengers, as_last_time) AS (
  SELECT bus_id, line, stop, 0, CAST(passengers AS DOUBLE), passengers FROM bus_now
  UNION ALL
  SELECT a.bus_id, a.line, l.next, a.stops + 1, a.passengers + c.expected, a.as_last_time + c.last
  FROM ahead a JOIN leg l ON l.line = a.line AND l.stop = a.stop JOIN change c ON c.line = l.line AND c.stop = l.next
  WHERE a.stops < 5)
SELECT bus_id, stop, round(passengers) AS passengers, as_last_time FROM ahead WHERE stops > 0 ORDER BY bus_id, stops
