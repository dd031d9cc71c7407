-- What is the mean per minute?
--
-- A row appears when the watermark passes the end of its window. A reading that arrives after that revises the row
-- (docs/late-data.md#windows), for up to 24 hours.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT window.start AS start, bus_id, avg(speed) AS speed
FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS
GROUP BY window(time, '1 minute'), bus_id
