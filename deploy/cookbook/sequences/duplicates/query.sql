-- How do I remove readings that arrive twice?
--
-- MQTT may deliver a message again. `DEDUP BY` remembers the keys until the watermark has passed them.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT time, bus_id, passengers
FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS DEDUP BY (bus_id, time)
