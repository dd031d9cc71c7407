CREATE STREAM events (time TIMESTAMP, source STRING, kind STRING, level DOUBLE);
