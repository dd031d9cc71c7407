# How do I get an alert on three in a row?
#
# A rule sees one row at a time, so the table combines the last three readings into one row. Keep the threshold in the
# rule, not in a `WHERE` clause of the table. Otherwise the rule would never see the row that clears the alert, and the
# alert would resolve only after a timeout (docs/reliability.md), about five minutes after the last row that passed the
# filter.
#
# rules.expected lists the alert's state transitions for the readings in input.lp. Run the test in this folder:
#   signalbox test tests.yaml

groups:
  - name: buses
    rules:
      - alert: ThreeInARow
        from: least_of_three
        expr: least > 90 AND readings = 3
        by: [bus_id]
