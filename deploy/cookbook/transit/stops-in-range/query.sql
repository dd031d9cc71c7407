-- Which stops can I still reach?
--
-- The radius may come from the reading, as `range_km` does here. The distance is a straight line, so roads are longer.
--
-- Each reading gives a row for every stop in range. If hundreds of stops are in range, use an ad hoc query instead, and
-- join only the latest position of each bus.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --schema ../gtfs --input input.lp --unit s --batch-rows 1 \
--       --query query.sql

SELECT b.time, b.bus_id, s.stop_name, round(geo_distance(b.lat, b.lon, s.stop_lat, s.stop_lon)) AS metres
FROM STREAM bus b JOIN stops s ON geo_distance(b.lat, b.lon, s.stop_lat, s.stop_lon) <= 1000 * b.range_km
