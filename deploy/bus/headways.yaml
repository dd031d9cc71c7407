# The dispatcher's dashboard. Load it with arrivals.sql.
page:
  name: service # sorts after main, which stays the overview
  title: Headways
  range: 1h
  columns_of: [headways]
  hide: [built_in_figures]
  variables:
    - {name: route, query: SELECT route FROM routes ORDER BY 1}
  charts:
    - title: Minutes since the previous bus
      query: SELECT time, minutes, planned FROM headways WHERE route = :route
  tables:
    - title: Arrivals
      query: >-
        SELECT time, name AS stop, bus_id, ahead, minutes, planned FROM headways
        WHERE route = :route ORDER BY time DESC LIMIT 100
