-- The declarations that the transit recipes share. The files beside this one are a small GTFS feed.
--
-- These recipes read a GTFS feed as it is. Unzip it beside your SQL and declare the columns that you need:
-- `signalbox apply` loads `stops.txt` into the table `stops`, and so on. Joins by distance and polygon are indexed
-- (docs/sql.md#indexed-joins), so a whole city costs about as much per reading as these samples.

CREATE STREAM gps (time TIMESTAMP, bus_id STRING, trip_id STRING, lat DOUBLE, lon DOUBLE) OPTIONS (key 'bus_id');
CREATE TABLE stops (stop_id STRING, stop_name STRING, stop_lat DOUBLE, stop_lon DOUBLE);
CREATE TABLE trips (route_id STRING, trip_id STRING, direction_id INT, shape_id STRING);
CREATE TABLE shapes (shape_id STRING, shape_pt_lat DOUBLE, shape_pt_lon DOUBLE, shape_pt_sequence INT);
CREATE TABLE stop_times (trip_id STRING, arrival_time STRING, stop_id STRING, stop_sequence INT);
CREATE TABLE zones (name STRING, geometry STRING);
