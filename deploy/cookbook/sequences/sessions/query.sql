-- What are the trips when nobody says start or end?
--
-- A session ends when no reading arrived for five minutes. Its end is the last reading plus the five minutes.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT session_window.start AS start, session_window.end AS end, bus_id, max(km) - min(km) AS km
FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS
GROUP BY session_window(time, '5 minutes'), bus_id
