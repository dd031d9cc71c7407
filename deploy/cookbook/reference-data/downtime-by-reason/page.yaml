# Operators choose a reason only after a stop has begun, so both of the dashboard's queries join the reasons at query
# time. The chart counts only the part of each stop that is within the time range, and leaves out planned stops.

page:
  name: reasons
  title: Downtime by reason
  range: 24h
  charts:
    - title: Unplanned downtime
      type: pie
      query: >
        SELECT coalesce(reason, 'No reason yet') AS reason, sum(least(until, :to) - greatest(since, :from)) AS stopped
        FROM (SELECT machine_id, state, time AS since,
                coalesce(lead(time) OVER (PARTITION BY machine_id ORDER BY time), :to) AS until FROM machine)
        LEFT JOIN stop_reasons USING (machine_id, since) LEFT JOIN reasons USING (reason)
        WHERE state = 'stop' AND since < :to AND until > :from AND planned IS NOT TRUE
        GROUP BY 1
  tables:
    - title: Stops
      rows: 50
      query: >
        SELECT machine_id, since, until - since AS lasted, reason
        FROM (SELECT machine_id, state, time AS since,
                coalesce(lead(time) OVER (PARTITION BY machine_id ORDER BY time), :to) AS until FROM machine)
        LEFT JOIN stop_reasons USING (machine_id, since)
        WHERE state = 'stop' AND since < :to AND until > :from
        ORDER BY since DESC
      annotate: {table: stop_reasons, column: reason, query: SELECT reason FROM reasons ORDER BY 1}
    - {table: reasons, rows: 20}
  columns:
    machine_id: {title: Machine}
