CREATE STREAM beckhoff (time TIMESTAMP, grp STRING, position DOUBLE, error BOOLEAN);
