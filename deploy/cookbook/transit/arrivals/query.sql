-- When does a bus arrive at a stop?
--
-- A "call" is a row of `stop_times`: one scheduled stop of a trip. The sample bus makes a round trip, five minutes
-- late. It passes the park twice, and its position is at the southbound stop both times. Neither the nearest stop nor
-- the nearest scheduled time would find the right call, so the query uses the order of the stops.
--
-- The query works in these steps:
--
-- - The readings within 40 m of a stop of the trip form a session, which is emitted a minute after the bus has left.
-- - Stops within 100 m of each other count as one "place". The best call at a place is the one that follows, in the
--   timetable, the place that the bus came from.
-- - `HAVING` keeps a stop if the best call is at that stop, or is due within a minute of that stop's own call.
--
-- In the result, `visit` is 2 when a trip serves a stop for the second time.
--
-- Keep the joins in this order. Otherwise each reading first becomes a row for every stop of its trip.
--
-- Replace `Europe/Helsinki` with your feed's `agency_timezone`. The recipes ../delays, ../headways and ../bunching read
-- `arrivals`.
--
-- The query has these limits:
--
-- - A stop without a reading within 40 m has no row. If your feed has shapes, the recipe ../stops-passed needs no such
--   reading.
-- - If a bus sends nothing for a minute while it is at a stop, it gets a second row. That row is matched to the trip's
--   next call at the same place, if that call is at most three stops ahead.
-- - After three missed stops in a row, or where a trip repeats a section in the same direction, the query picks the
--   call with the nearest scheduled time. It picks the wrong one of two calls once the delay exceeds half the time
--   between them.
-- - When a bus is first seen on a trip, there is no previous place to go by. Of the trip's calls at the current place,
--   the query picks the earliest that is not yet 30 minutes overdue. If there is none, it picks the call nearest in
--   time. On a round trip, that can be the wrong call if the readings begin on the way back, or if the bus starts over
--   30 minutes late.
-- - If the bus drives past a stop of the other direction, and its own direction has no stop within 100 m, the query
--   reports a false arrival at that stop. The step `scored` drops an arrival in two cases: the bus would be over 30
--   minutes early and have skipped a stop, or it would be over 30 minutes late and the call is not among the next
--   three. That removes some false arrivals, but also any real arrival that meets one of these conditions.
-- - Calls are matched by local time. If daylight saving time begins or ends during a trip, the trip seems to be an hour
--   off.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --schema ../gtfs --input input.lp --unit s --batch-rows 1 \
--       --query query.sql

CREATE STREAMING TABLE arrivals AS
WITH near AS (
  SELECT g.time, g.bus_id, g.trip_id, s.stop_id, s.stop_lat, s.stop_lon,
         lag(struct(g.time, g.trip_id, s.stop_id, s.stop_lat, s.stop_lon))
           OVER (PARTITION BY g.bus_id ORDER BY g.time) AS prev
  FROM STREAM gps WATERMARK time DELAY OF INTERVAL 10 SECONDS AS g
  JOIN stops s ON geo_distance(g.lat, g.lon, s.stop_lat, s.stop_lon) <= 40
  LEFT SEMI JOIN stop_times t ON t.trip_id = g.trip_id AND t.stop_id = s.stop_id),
tracked AS (  -- origin is the last reading at the previous place
  SELECT *, last_value(CASE WHEN geo_distance(stop_lat, stop_lon, prev.stop_lat, prev.stop_lon) > 100
                              OR time > prev.time + INTERVAL 1 MINUTE THEN prev END)
              IGNORE NULLS OVER (PARTITION BY bus_id ORDER BY time) AS origin
  FROM near),
places AS (
  SELECT a.stop_id, collect_list(b.stop_id) AS nearby
  FROM stops a JOIN stops b ON geo_distance(a.stop_lat, a.stop_lon, b.stop_lat, b.stop_lon) <= 100
  GROUP BY a.stop_id),
calls AS (
  SELECT trip_id, stop_id, arrival_time, row_number() OVER k AS n,
         lag(stop_id) OVER k AS back1, lag(stop_id, 2) OVER k AS back2, lag(stop_id, 3) OVER k AS back3,
         row_number() OVER (PARTITION BY trip_id, stop_id ORDER BY stop_sequence) AS visit
  FROM stop_times WINDOW k AS (PARTITION BY trip_id ORDER BY stop_sequence)),
candidates AS (  -- every call of the trip at this place
  SELECT g.time, g.bus_id, g.trip_id, g.stop_id, c.stop_id = g.stop_id AS own, c.arrival_time, c.n, c.visit,
         bigint(try_cast(c.arrival_time AS INTERVAL HOUR TO SECOND)) AS due,
         pmod(unix_seconds(from_utc_timestamp(g.time, 'Europe/Helsinki')) - due + 43200, 86400) - 43200 AS late,
         CASE WHEN origin IS NULL OR origin.trip_id <> g.trip_id OR origin.time < g.time - INTERVAL 3 HOURS THEN 0
              WHEN array_contains(o.nearby, back1) THEN 1
              WHEN array_contains(o.nearby, back2) THEN 2
              WHEN array_contains(o.nearby, back3) THEN 3
              ELSE 4 END AS steps  -- from the origin; 0 = the trip begins, 4 = out of order
  FROM tracked g
  JOIN (SELECT stop_id, explode(nearby) AS other FROM places) p ON p.stop_id = g.stop_id
  JOIN calls c ON c.trip_id = g.trip_id AND c.stop_id = p.other
  LEFT JOIN places o ON o.stop_id = g.origin.stop_id),
scored AS (  -- the fewest steps win, then the nearest time; at the beginning, the first call that is not long overdue
  SELECT *, 86400 * steps + if(steps = 0 AND ifnull(late, 0) < 1800, n, ifnull(abs(late), 1800)) AS score
  FROM candidates
  WHERE CASE WHEN late < -1800 THEN steps <= 1 WHEN late > 1800 THEN steps <= 3 ELSE true END)
SELECT session_window.start AS time, bus_id, trip_id, stop_id, max(time) AS departed,
       min_by(arrival_time, score) FILTER (WHERE own) AS arrival_time, min_by(visit, score) FILTER (WHERE own) AS visit
FROM scored
GROUP BY session_window(time, '1 minute'), bus_id, trip_id, stop_id
HAVING min_by(own, score) OR abs(min_by(due, score) - min_by(due, score) FILTER (WHERE own)) <= 60;
