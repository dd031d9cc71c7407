-- The table that the rule in rules.yaml reads.

CREATE STREAMING TABLE least_of_three AS
SELECT time, bus_id, min(passengers) OVER k AS least, count(*) OVER k AS readings
FROM STREAM bus
WINDOW k AS (PARTITION BY bus_id ORDER BY time ROWS 2 PRECEDING);
