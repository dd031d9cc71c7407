-- When does a bus enter and leave a zone?
--
-- A bus enters or leaves the zone when `inside` differs from its value in the previous reading. In the polygon, write
-- longitude before latitude.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --schema ../gtfs --input input.lp --unit s --batch-rows 1 \
--       --query query.sql

SELECT time, bus_id, CASE WHEN inside THEN 'enters' ELSE 'leaves' END AS event
FROM (SELECT time, bus_id, geo_within(lat, lon, 'POLYGON((24.93 60.16, 24.95 60.16, 24.95 60.18, 24.93 60.18, 24.93 60.16))') AS inside
      FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS)
QUALIFY inside <> lag(inside) OVER (PARTITION BY bus_id ORDER BY time)
