-- Can I see the readings of last week?
--
-- Without `STREAM`, the query reads history (docs/history.md). To keep readings for longer than the retention of
-- history, use a streaming table and a sink (docs/sinks.md).
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT time, bus_id, speed FROM bus WHERE time > now() - INTERVAL 7 DAYS AND speed > 50
