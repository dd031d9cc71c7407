-- The streams and static tables that the recipes share. docs/cookbook.md lists the recipes.
--
-- Times in the input files are in seconds: 1800000000 is 2027-01-15 08:00:00 UTC, so 1800000060 is 08:01:00.

CREATE STREAM bus (time TIMESTAMP, bus_id STRING, line STRING, passengers BIGINT, capacity BIGINT, speed DOUBLE, km DOUBLE, lat DOUBLE, lon DOUBLE, range_km DOUBLE) OPTIONS (key 'bus_id');
CREATE STREAM door (time TIMESTAMP, bus_id STRING, door STRING, state STRING, boarded BIGINT, alighted BIGINT) OPTIONS (key 'bus_id, door');
CREATE STREAM trip (time TIMESTAMP, bus_id STRING, event STRING, driver STRING) OPTIONS (key 'bus_id');
CREATE STREAM machine (time TIMESTAMP, machine_id STRING, state STRING, power DOUBLE, n BIGINT) OPTIONS (key 'machine_id');
CREATE TABLE price (since TIMESTAMP, until TIMESTAMP, cents DOUBLE);
CREATE TABLE vehicle (bus_id STRING, type STRING, seats BIGINT);
CREATE STREAM call (time TIMESTAMP, bus_id STRING, line STRING, stop STRING, boarded BIGINT, alighted BIGINT, passengers BIGINT) OPTIONS (key 'bus_id');
CREATE TABLE leg (line STRING, stop STRING, next STRING);
CREATE TABLE model (line STRING, base DOUBLE, per_passenger DOUBLE, per_km_h DOUBLE);
