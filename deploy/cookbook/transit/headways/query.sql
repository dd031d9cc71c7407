-- How long are the gaps between buses of a route?
--
-- Each arrival is compared with the one before it on the same route, direction and stop. Here `b2` is catching up. A
-- round trip begins and ends at the same stop, so the query also partitions by `visit`. Otherwise it would compare a
-- bus that ends the trip with one that begins it.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --schema ../gtfs --schema ../arrivals/query.sql --input input.lp \
--       --unit s --batch-rows 1 --query query.sql

CREATE STREAMING TABLE headways AS
SELECT a.time, t.route_id, a.stop_id, a.bus_id,
       timestampdiff(SECOND, lag(a.time) OVER (PARTITION BY t.route_id, t.direction_id, a.stop_id, a.visit ORDER BY a.time),
                     a.time) AS seconds
FROM STREAM arrivals WATERMARK time DELAY OF INTERVAL 10 SECONDS AS a JOIN trips t ON t.trip_id = a.trip_id;
