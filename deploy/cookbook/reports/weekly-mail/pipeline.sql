-- How do I mail a weekly CSV in local time?
--
-- Signalbox has no report scheduler. A timer, `signalbox query` and `curl` do the job. The script weekly-report,
-- weekly-report.service and weekly-report.timer each say how to install them.
--
-- Apply this hourly rollup, so that the report reads few rows. If your zone is not a whole number of hours from UTC,
-- use 15-minute windows.
--
-- Apply it to a running node, in this folder:
--   signalbox apply ../../schema.sql .

CREATE STREAMING TABLE line_hours OPTIONS (retention '2 years') AS
SELECT window.start AS start, line, count(*) AS readings, max(passengers) AS peak
FROM STREAM bus WATERMARK time DELAY OF INTERVAL 10 SECONDS
GROUP BY window(time, '1 hour'), line;
