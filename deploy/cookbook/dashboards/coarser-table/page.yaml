# The parameter `:interval` is a bucket length that suits the dashboard's time range. It is an hour or more if the
# range is over 100 hours. The panel's query uses it to choose between the two halves of a `UNION ALL`: for a range of
# up to 100 hours it reads only the raw stream, and for a longer range only the hourly table.

page:
  name: power
  title: Power
  charts:
    - title: Power
      unit: kW
      query: >
        SELECT time, machine_id, power FROM machine WHERE :interval < INTERVAL 1 HOUR
        UNION ALL
        SELECT start, machine_id, power FROM machine_hours WHERE :interval >= INTERVAL 1 HOUR
