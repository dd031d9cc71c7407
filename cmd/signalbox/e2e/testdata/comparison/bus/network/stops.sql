CREATE TABLE stops (name STRING, lat DOUBLE, lon DOUBLE);
