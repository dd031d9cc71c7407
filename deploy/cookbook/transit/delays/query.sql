-- How late is a bus against the timetable?
--
-- In GTFS, `arrival_time` is the time since the start of the trip's "service day", so `25:10:00` is 01:10 on the next
-- day. A service day starts 12 hours before noon in the `agency_timezone`. To find the service day, the query subtracts
-- `after_noon` from the actual arrival, which gives noon of that day plus the delay. The date is right for delays of
-- less than 11 hours, also when the clocks change. A call without a valid `arrival_time` gives NULL.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --schema ../gtfs --schema ../arrivals/query.sql --input input.lp \
--       --unit s --batch-rows 1 --query query.sql

CREATE STREAMING TABLE delays AS
SELECT time, bus_id, trip_id, stop_id,
       to_date(from_utc_timestamp(time - after_noon, 'Europe/Helsinki')) AS service_day,
       timestampdiff(SECOND, to_utc_timestamp(timestamp(service_day) + INTERVAL 12 HOURS, 'Europe/Helsinki') + after_noon,
                     time) AS seconds_late
FROM (SELECT *, try_cast(arrival_time AS INTERVAL HOUR TO SECOND) - INTERVAL 12 HOURS AS after_noon FROM STREAM arrivals);
