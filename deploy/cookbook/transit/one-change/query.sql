-- Which stops can I reach with one change?
--
-- Each step of the recursion is one ride. `UNION` removes duplicates, so if several paths reach a stop with the same
-- number of changes, the search continues from there only once. `patterns` keeps one trip for each sequence of stops.
-- Departure times and walking between stops are ignored.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --schema ../gtfs --query query.sql

WITH RECURSIVE
  patterns AS (
    SELECT min(trip_id) AS trip_id
    FROM (SELECT trip_id, listagg(stop_id, ' ') WITHIN GROUP (ORDER BY stop_sequence) AS path
          FROM stop_times GROUP BY trip_id)
    GROUP BY path),
  calls AS (SELECT trip_id, stop_id, stop_sequence FROM stop_times LEFT SEMI JOIN patterns USING (trip_id)),
  reached (stop_id, changes) AS (
    SELECT stop_id, -1 FROM stops WHERE stop_name = 'Harbour'
    UNION
    SELECT alight.stop_id, r.changes + 1
    FROM reached r
    JOIN calls board ON board.stop_id = r.stop_id
    JOIN calls alight ON alight.trip_id = board.trip_id AND alight.stop_sequence > board.stop_sequence
    WHERE r.changes < 1)
SELECT s.stop_name, min(r.changes) AS changes
FROM reached r JOIN stops s USING (stop_id)
GROUP BY s.stop_id, s.stop_name HAVING min(r.changes) >= 0 ORDER BY changes, s.stop_name
