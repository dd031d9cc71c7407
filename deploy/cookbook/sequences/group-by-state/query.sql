-- How do I group readings with the same state?
--
-- The running count of changes identifies each group. In a streaming table, add `OPTIONS (state_ttl '1 day')` to evict
-- old groups.
--
-- Run it in this folder. The output is in query.expected.
--   signalbox replay --schema ../../schema.sql --input input.lp --unit s --batch-rows 1 --query query.sql

SELECT machine_id, run, max_by(state, time) AS state, min(time) AS start, max(time) AS end, max(power) AS peak
FROM (SELECT *, count_if(changed) OVER (PARTITION BY machine_id ORDER BY time) AS run
      FROM (SELECT *, NOT state <=> lag(state) OVER (PARTITION BY machine_id ORDER BY time) AS changed FROM STREAM machine WATERMARK time DELAY OF INTERVAL 10 SECONDS))
GROUP BY machine_id, run
