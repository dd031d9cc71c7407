-- The table that the rule in rules.yaml reads.

CREATE STREAMING TABLE unusual AS
SELECT time, bus_id, speed, min(speed) OVER k AS low, max(speed) OVER k AS high, count(speed) OVER k AS seen
FROM STREAM bus WINDOW k AS (PARTITION BY bus_id ORDER BY time ROWS BETWEEN 2000 PRECEDING AND 1 PRECEDING);
