-- Which of many zones does a bus enter?
--
-- The zones are in zones.geojson (docs/changing.md#geojson). They may overlap. A bus enters each zone that contains its
-- current position but not its previous one. To get the zones that a bus leaves, swap the two positions in the join.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --schema ../gtfs --table zones=zones.geojson --input input.lp \
--       --unit s --batch-rows 1 --query query.sql

CREATE STREAMING TABLE entries AS
SELECT g.time, g.bus_id, z.name AS zone
FROM (SELECT time, bus_id, lat, lon, lag(lat) OVER k AS last_lat, lag(lon) OVER k AS last_lon
      FROM STREAM gps WATERMARK time DELAY OF INTERVAL 10 SECONDS
      WHERE lat IS NOT NULL AND lon IS NOT NULL
      WINDOW k AS (PARTITION BY bus_id ORDER BY time)) g
JOIN zones z ON geo_within(g.lat, g.lon, z.geometry) AND NOT geo_within(g.last_lat, g.last_lon, z.geometry);
