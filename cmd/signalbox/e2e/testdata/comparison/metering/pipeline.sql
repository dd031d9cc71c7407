CREATE STREAM charger (time TIMESTAMP, id STRING, wh BIGINT) OPTIONS (key 'id');
CREATE STREAM receipt (time TIMESTAMP, id STRING, wh BIGINT) OPTIONS (key 'id');
CREATE STREAM quantity (time TIMESTAMP, id STRING, site STRING, kwh DOUBLE, volts DOUBLE)
OPTIONS (key 'id');
CREATE STREAM usage (time TIMESTAMP, id STRING, kwh DOUBLE) OPTIONS (key 'id', late_data 'report');
CREATE STREAM event (time TIMESTAMP, id STRING, kwh DOUBLE) OPTIONS (key 'id');
CREATE STREAM meter (time TIMESTAMP, id STRING, kwh DOUBLE) OPTIONS (key 'id');
CREATE STREAM register (time TIMESTAMP, id STRING, kwh DOUBLE, tariff STRING) OPTIONS (key 'id');

CREATE STREAMING TABLE days AS
SELECT window.start AS start, sum(kwh) AS kwh, count(*) AS n
FROM STREAM usage WATERMARK time DELAY OF INTERVAL 2 SECONDS
GROUP BY window(time, '1 day');

CREATE STREAMING TABLE bills AS
SELECT window.start AS start, id, 30 * sum(kwh) AS cents
FROM STREAM usage WATERMARK time DELAY OF INTERVAL 2 SECONDS
GROUP BY window(time, '1 day'), id;

CREATE STREAMING TABLE event_log OPTIONS (compress_after 'never') AS SELECT time, id, kwh FROM STREAM event;

CREATE STREAMING TABLE minutes AS
SELECT window.start AS start, sum(kwh) AS kwh
FROM STREAM meter WATERMARK time DELAY OF INTERVAL 2 SECONDS
GROUP BY window(time, '1 minute');

CREATE STREAMING TABLE hours AS
SELECT window.start AS start, sum(kwh) AS kwh
FROM STREAM meter WATERMARK time DELAY OF INTERVAL 2 SECONDS
GROUP BY window(time, '1 hour');

CREATE STREAMING TABLE consumption AS
SELECT time, id, kwh - lag(kwh) OVER (PARTITION BY id ORDER BY time) AS kwh
FROM STREAM register WATERMARK time DELAY OF INTERVAL 2 SECONDS;

CREATE STREAMING TABLE receipts AS SELECT time, id, wh FROM STREAM receipt;
