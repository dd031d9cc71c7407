CREATE STREAM line (time TIMESTAMP, id STRING, site STRING, parts BIGINT, jam BOOLEAN)
OPTIONS (key 'id');

CREATE STREAMING TABLE output AS
SELECT window.end AS time, id, sum(parts) AS parts
FROM STREAM line WATERMARK time DELAY OF INTERVAL 2 SECONDS
GROUP BY window(time, '6 seconds'), id;

CREATE STREAMING TABLE emitted_once OPTIONS (allowed_lateness '0 seconds') AS
SELECT window.start AS start, id, sum(parts) AS parts
FROM STREAM line WATERMARK time DELAY OF INTERVAL 2 SECONDS
GROUP BY window(time, '6 seconds'), id;

CREATE STREAMING TABLE site_total AS
SELECT time, id, parts, sum(parts) OVER (PARTITION BY site ORDER BY time) AS total
FROM STREAM line WATERMARK time DELAY OF INTERVAL 2 SECONDS;
