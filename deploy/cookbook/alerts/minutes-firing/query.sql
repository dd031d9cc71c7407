-- For how many minutes was each bus full last week?
--
-- The query counts the part of each episode (docs/alerts.md#past-alerts) that lies in the last seven days. The bus `b2`
-- is still full, so its episode counts until now. If a rule has `for` or `keep_firing_for`, the minutes include those
-- periods.
--
-- Run it on a node that has rules.yaml. For the readings in input.lp, the output is in query.expected.
--   signalbox query --format jsonl -- "$(cat query.sql)"

SELECT labels['bus_id'] AS bus_id, count(*) AS episodes, max(max_value) AS peak,
       sum(unix_seconds(coalesce(ended, now())) - unix_seconds(greatest(started, now() - INTERVAL 7 DAYS))) / 60 AS minutes
FROM alerts_episodes
WHERE rule = 'BusFull' AND (ended IS NULL OR ended > now() - INTERVAL 7 DAYS)
GROUP BY 1 ORDER BY minutes DESC
