-- Joins with a table that changes by rows; see site.changeRows.
CREATE STREAM meter (time TIMESTAMP, id STRING, line STRING, n BIGINT) OPTIONS (key 'id');
CREATE TABLE tariffs (id STRING, cents BIGINT) OPTIONS (key 'id', editable 'true');

CREATE STREAMING TABLE billed AS SELECT time, id, cents FROM STREAM meter LEFT JOIN tariffs USING (id);

CREATE STREAMING TABLE billed_per_hour AS SELECT window.start AS start, line, sum(cents) AS cents
FROM STREAM meter WATERMARK time DELAY OF INTERVAL 5 SECONDS JOIN tariffs USING (id) GROUP BY window(time, '1 hour'), line;
