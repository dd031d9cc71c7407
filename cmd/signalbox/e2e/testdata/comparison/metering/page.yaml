page:
  title: Energy
  figures:
    - {title: Total, query: SELECT sum(kwh) FROM hours}
  charts:
    - title: Now
      query: SELECT start, kwh FROM minutes WHERE start > now() - INTERVAL 3 HOURS
    - title: Last 7 days
      query: SELECT start, kwh AS week FROM hours WHERE start > now() - INTERVAL 7 DAYS
    - title: Yesterday
      query: SELECT start, kwh AS yesterday FROM hours WHERE date(start) = date_sub(current_date(), 1)
  tables:
    - table: bills
