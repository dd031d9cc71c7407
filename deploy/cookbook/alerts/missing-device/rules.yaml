# How do I get an alert when a bus is missing for five minutes?
#
# A query produces rows only when readings arrive, so this rule uses `absent_for`, which watches the clock. The rule
# does not know a bus that has never sent a reading.
#
# rules.expected lists the alert's state transitions for the readings in input.lp. Run the test in this folder:
#   signalbox test tests.yaml

groups:
  - name: buses
    rules:
      - alert: BusMissing
        from: bus
        by: [bus_id]
        absent_for: 5m
