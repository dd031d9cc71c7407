-- Which stops has a bus passed on its route?
--
-- This recipe needs `shapes.txt`. It turns each position into the metres along the trip's shape, and reports a stop
-- with the first reading that is less than 40 m before it, or beyond it.
--
-- The sample trip goes out and back on one street, so a position alone fits two places. `fold`
-- (docs/sql.md#a-state-per-device-fold) remembers how far the bus has come, and the search covers only what it can have
-- driven since, at 30 m/s. The metres never fall, so GPS noise reports no stop twice. Readings over 50 m from the
-- shape, as on a detour, are left out. The stops that the bus has missed are reported when it is back.
--
-- A new `trip_id`, or an hour without a reading, starts the search again on the whole shape. A stop that is placed on
-- too late a pass misplaces the stops after it. To find those, compare each stop with
-- `geo_line_distance(stop_lat, stop_lon, line, metres, metres)`.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --schema ../gtfs --input input.lp --unit s --batch-rows 1 \
--       --query query.sql

CREATE VIEW trip_lines AS
SELECT trip_id, line FROM trips
JOIN (SELECT shape_id, 'LINESTRING(' || listagg(shape_pt_lon || ' ' || shape_pt_lat, ', ')
                                          WITHIN GROUP (ORDER BY shape_pt_sequence) || ')' AS line
      FROM shapes GROUP BY shape_id) USING (shape_id);

CREATE FUNCTION first_pass(lat DOUBLE, lon DOUBLE, line STRING, after DOUBLE)
COMMENT 'The closest point after some metres, or an earlier pass of the line that is at most 30 m further away'
RETURN geo_line_locate(lat, lon, line, after,
  if(geo_line_distance(lat, lon, line, after, geo_line_locate(lat, lon, line, after) - 100)
       < geo_line_distance(lat, lon, line, after) + 30, geo_line_locate(lat, lon, line, after) - 100, NULL));

CREATE VIEW stop_places AS  -- each stop is searched from the previous one on
SELECT trip_id, stop_id, stop_sequence, arrival_time,
       fold(0D, last -> first_pass(stop_lat, stop_lon, line, last))
         OVER (PARTITION BY trip_id ORDER BY stop_sequence) AS metres
FROM stop_times JOIN stops USING (stop_id) JOIN trip_lines USING (trip_id);

CREATE STREAMING TABLE passed AS
WITH moves AS (
  SELECT time, bus_id, trip_id,
         fold(struct('' AS trip_id, time, double(NULL) AS before, double(NULL) AS metres), last ->
           if(last.trip_id = trip_id AND time < last.time + INTERVAL 1 HOUR,
              struct(trip_id, time, last.metres AS before,
                     greatest(last.metres, geo_line_locate(lat, lon, line, last.metres - 50,
                              last.metres + 50 + 30 * (double(time) - double(last.time)))) AS metres),
              struct(trip_id, time, double(NULL) AS before, first_pass(lat, lon, line, 0) AS metres)))
           OVER (PARTITION BY bus_id ORDER BY time) AS move
  FROM STREAM gps WATERMARK time DELAY OF INTERVAL 10 SECONDS JOIN trip_lines USING (trip_id)
  WHERE geo_line_distance(lat, lon, line) <= 50)
SELECT m.time, m.bus_id, s.trip_id, s.stop_id, s.stop_sequence, s.arrival_time, round(s.metres) AS metres
FROM moves m JOIN stop_places s
  ON s.trip_id = m.trip_id AND s.metres > ifnull(move.before, move.metres - 80) + 40 AND s.metres <= move.metres + 40;
