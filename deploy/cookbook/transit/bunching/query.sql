-- Which buses have bunched?
--
-- Two buses have bunched if their gap is under a quarter of that between their scheduled times. For an alert, write a
-- rule with `from: bunched`, `expr: true`, `by: [bus_id]` and `keep_firing_for: 5m`. The bus example
-- (deploy/bus/README.md) has one that needs no trip IDs.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --schema ../gtfs --schema ../arrivals/query.sql --input input.lp \
--       --unit s --batch-rows 1 --query query.sql

CREATE STREAMING TABLE bunched AS
SELECT a.time, t.route_id, a.stop_id, a.bus_id, lag(a.bus_id) OVER k AS ahead,
       timestampdiff(SECOND, lag(a.time) OVER k, a.time) AS seconds,
       bigint(try_cast(a.arrival_time AS INTERVAL HOUR TO SECOND))
         - lag(bigint(try_cast(a.arrival_time AS INTERVAL HOUR TO SECOND))) OVER k AS planned
FROM STREAM arrivals WATERMARK time DELAY OF INTERVAL 10 SECONDS AS a JOIN trips t ON t.trip_id = a.trip_id
QUALIFY seconds < 0.25 * abs(planned)
WINDOW k AS (PARTITION BY t.route_id, t.direction_id, a.stop_id, a.visit ORDER BY a.time);
