# The cells of the matrix in which a table may differ from an undisturbed run, if the product warns and names it.
# An entry applies to kinds of table (the rows of the table in docs/history.md), to recipes, or else to all.

- reason: With late_data 'report', closed rows stay closed. Status gives the command that recomputes them.
  operations: [report]

- reason: The example declares allowed_lateness, which closes its rows.
  operations: [repair, repair-aged]
  recipes: [boardings]

- reason: The database keeps rows that the lost edit wrote under other keys.
  operations: [restore]

- reason: The rows build on readings that history no longer has.
  operations: [backfill-aged, repair-aged, refresh-aged, import-aged, forget-aged]
  kinds: [neighbours, earlier, present]

- reason: No column has the time of the rows, so a new table cannot tell which stored rows to keep.
  operations: [backfill-aged]
  recipes: [calendar, totals_per_month]

- reason: A second stage, such as OVER on windows, cannot take back what it computed before a backlog revised a window.
  operations: [tunnel, night, import, import-aged]
  recipes:
    - boardings
    - change
    - each_hour_compare_with
    - each_hour_compare_with_2
    - energy_cost_with_price
    - rises_per_day
    - unusual_for_this_line

- reason: >-
    With late_data 'report', an import skips a time-weighted table that has missed readings, because its sorted replay would add
    them to closed rows. The import gives the command that recomputes the table.
  operations: [import, import-device]
  recipes:
    - energy_cost_with_price
    - long_machine_each_state
    - mean_readings_come_irregularly
    - much_counter_rise_per
    - much_energy_that_from

- reason: Without state_ttl, lead waits a day for the next reading, so its rows depend on arrival time.
  recipes: [next_value]
  cannot_apply: true
