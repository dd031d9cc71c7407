CREATE STREAM ais (time TIMESTAMP, mmsi BIGINT, lat DOUBLE, lon DOUBLE, knots DOUBLE) OPTIONS (key 'mmsi');
