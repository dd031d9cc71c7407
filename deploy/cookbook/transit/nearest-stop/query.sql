-- Which stop is the nearest?
--
-- `NEAREST` (docs/sql.md#the-best-match-nearest) keeps the closest stop within 300 m. The row is emitted at once, also
-- while other buses are offline. Without a radius, each reading would be compared with every stop.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --schema ../gtfs --input input.lp --unit s --batch-rows 1 \
--       --query query.sql

SELECT g.time, g.bus_id, s.stop_name AS nearest
FROM STREAM gps g
LEFT JOIN stops s ON geo_distance(g.lat, g.lon, s.stop_lat, s.stop_lon) <= 300
  EXACT NEAREST 1 BY DISTANCE geo_distance(g.lat, g.lon, s.stop_lat, s.stop_lon)
