CREATE STREAM channel (time TIMESTAMP, id STRING, tag STRING, v DOUBLE) OPTIONS (key 'id');
CREATE STREAM shift (time TIMESTAMP, id STRING, staff BIGINT) OPTIONS (key 'id');
CREATE STREAM batch (time TIMESTAMP, id STRING, kg BIGINT) OPTIONS (key 'id');
CREATE STREAM kiln (time TIMESTAMP, id STRING, celsius BIGINT) OPTIONS (key 'id');
CREATE STREAM guard (time TIMESTAMP, id STRING, open BOOLEAN) OPTIONS (key 'id');
CREATE STREAM chiller (time TIMESTAMP, id STRING, tripped BOOLEAN, celsius BIGINT) OPTIONS (key 'id');

CREATE STREAMING TABLE latest OPTIONS (mode 'update') AS
SELECT id, max(time) AS time,
       max_by(v, time) FILTER (WHERE tag = 'running') AS running,
       max_by(v, time) FILTER (WHERE tag = 'flow') AS flow,
       max_by(v, time) FILTER (WHERE tag = 'inflow') AS inflow,
       max_by(v, time) FILTER (WHERE tag = 'outflow') AS outflow
FROM STREAM channel GROUP BY id;

CREATE STREAMING TABLE batches AS
SELECT window.start AS start, id, sum(kg) AS kg
FROM STREAM batch WATERMARK time DELAY OF INTERVAL 2 SECONDS
GROUP BY window(time, '1 second'), id;

CREATE STREAMING TABLE kiln_peak OPTIONS (allowed_lateness '5 minutes') AS
SELECT window.end AS time, id, max(celsius) AS celsius
FROM STREAM kiln WATERMARK time DELAY OF INTERVAL 2 SECONDS
GROUP BY window(time, '4 seconds'), id;

CREATE STREAMING TABLE guard_now OPTIONS (mode 'update') AS
SELECT id, max(time) AS time, max_by(open, time) AS open FROM STREAM guard GROUP BY id;

CREATE STREAMING TABLE shift_log AS SELECT time, id, staff FROM STREAM shift;

CREATE STREAMING TABLE staffing AS
SELECT window.start AS start, sum(staff) AS staff
FROM STREAM shift WATERMARK time DELAY OF INTERVAL 2 SECONDS
GROUP BY window(time, '1 second');
