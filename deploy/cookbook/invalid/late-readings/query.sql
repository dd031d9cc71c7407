-- What happens to late readings?
--
-- The reading of 08:00:30 arrived last, and was not counted. Its window ends at 08:01:00, and the readings before it
-- were more than the `DELAY` of ten seconds past that end, so the window had closed. To count such readings, choose a
-- longer `DELAY`.
--
-- In a streaming table, a late reading corrects the window's row if it arrives within the table's `allowed_lateness`.
-- On a core node, that is 24 hours by default, and the table `bus$late` lists the readings that came too late even for
-- that.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT window.start AS start, count(*) AS readings
FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS
GROUP BY window(time, '1 minute')
