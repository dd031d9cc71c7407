-- Which readings are above the limit of their own type?
--
-- The limits are in a static table, which you can replace or let people edit (docs/reference-data.md) while the query
-- runs.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --table vehicle=vehicle.csv --input input.lp --unit s --batch-rows 1 \
--       --query query.sql

SELECT b.time, b.bus_id, v.type, b.passengers, v.seats
FROM STREAM bus b JOIN vehicle v ON b.bus_id = v.bus_id
WHERE b.passengers > v.seats
