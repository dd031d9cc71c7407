# People with the role `operate` edit the schedule on this dashboard.

page:
  name: schedule
  title: Schedule
  tables:
    - {table: schedule, rows: 50}
    - {table: scheduled, title: Now}
