# How do I show the downtime of machines?
#
# This dashboard (docs/page.md#customize-the-dashboard) reads the stream `machine`.
#
# The machines report only when their state changes, so a machine that stopped yesterday has no reading today. The
# panels allow for that as follows:
#
# - The timeline finds the machine's earlier state by itself.
# - The pie chart has `extend_last`, which counts the time after a machine's last reading. Without it, `state_duration`
#   counts only the time between two readings.
# - The table clips each stop to the dashboard's time range. Its query reads the whole history, so if your machines
#   report frequently, read a table of changes (deploy/cookbook/sequences/state-changes) instead.
#
# Apply it to a running node, in this folder:
#   signalbox apply ../../schema.sql .

page:
  title: Downtime
  range: today
  time_zone: Europe/Vienna
  variables:
    - {name: machines, multiple: true, query: SELECT DISTINCT machine_id FROM machine ORDER BY 1}
  figures:
    - title: State
      per_row: true
      query: >
        SELECT machine_id, max_by(state, time) FROM machine
        WHERE array_contains(:machines, machine_id) GROUP BY 1 ORDER BY 1
      values: {run: {text: Running, color: green}, stop: {text: Stopped, color: red}}
  charts:
    - title: Timeline
      type: states
      query: SELECT time, machine_id, state FROM machine WHERE array_contains(:machines, machine_id)
    - title: Time stopped
      type: pie
      extend_last: true
      query: >
        SELECT machine_id, state_duration(state = 'stop', time) FROM machine
        WHERE array_contains(:machines, machine_id) GROUP BY machine_id
  tables:
    - title: Stops
      rows: 50
      query: >
        SELECT machine_id, time AS since, least(until, :to) - greatest(time, :from) AS in_range
        FROM (SELECT *, coalesce(lead(time) OVER (PARTITION BY machine_id ORDER BY time), :to) AS until FROM machine)
        WHERE state = 'stop' AND time < :to AND until > :from AND array_contains(:machines, machine_id)
        ORDER BY in_range DESC
  columns:
    machine_id: {title: Machine}
    in_range: {title: Stopped for}
    state: {values: {run: {text: Running, color: green}, stop: {text: Stopped, color: red}}}
