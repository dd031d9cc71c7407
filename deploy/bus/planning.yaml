# The dashboard for a planner. It reads the tables of planning.sql, within the time range selected in the web UI.
page:
  name: planning
  title: Planning
  range: 7d
  columns_of: [stop_load, crowded_stops]
  charts:
    - title: Mean load by stop and route
      unit: passengers
      query: >-
        SELECT stop, route, sum(mean_load * departures) / sum(departures) AS mean_load
        FROM stop_load GROUP BY stop, route ORDER BY stop
    - title: Crowded trips by route
      query: SELECT route, count(DISTINCT bus_id, trip) AS trips FROM crowded_stops GROUP BY route ORDER BY route
  tables:
    - title: Most crowded trips
      query: >-
        SELECT min(time) AS crowded_from, route, bus_id, trip, count(*) AS crowded_stops,
               max(on_board) AS peak_load, max(capacity) AS capacity
        FROM crowded_stops GROUP BY route, bus_id, trip ORDER BY crowded_stops DESC, crowded_from DESC
  columns:
    bus_id: {title: Bus}
