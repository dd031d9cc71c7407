-- How does a panel pick a coarser table for a long range?
--
-- The dashboard (docs/page.md#customize-the-dashboard) in page.yaml reads the stream `machine` or this hourly table.
--
-- Apply it to a running node, in this folder:
--   signalbox apply ../../schema.sql .

CREATE STREAMING TABLE machine_hours OPTIONS (retention '5 years') AS
SELECT window.start AS start, machine_id, avg(power) AS power
FROM STREAM machine WATERMARK time DELAY OF INTERVAL 10 SECONDS
GROUP BY window(time, '1 hour'), machine_id;
