CREATE STREAM polled (time TIMESTAMP, id STRING, wet BOOLEAN) OPTIONS (key 'id');
CREATE STREAM leak (time TIMESTAMP, id STRING, wet BOOLEAN) OPTIONS (key 'id');
CREATE STREAM probe (time TIMESTAMP, id STRING, celsius DOUBLE) OPTIONS (key 'id');
CREATE STREAM radio (time TIMESTAMP, id STRING, rssi BIGINT) OPTIONS (key 'id');
CREATE STREAM door (time TIMESTAMP, id STRING, open BOOLEAN) OPTIONS (key 'id');
CREATE STREAM room (time TIMESTAMP, id STRING, co2 BIGINT) OPTIONS (key 'id');

CREATE STREAMING TABLE door_now OPTIONS (mode 'update') AS
SELECT id, max(time) AS time, max_by(open, time) AS open FROM STREAM door GROUP BY id;
