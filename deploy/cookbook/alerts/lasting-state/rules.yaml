# How do I get an alert only when a state lasts?
#
# The alert is pending first, and fires when the condition has been true for 30 seconds.
#
# rules.expected lists the alert's state transitions for the readings in input.lp. Run the test in this folder:
#   signalbox test tests.yaml

groups:
  - name: buses
    rules:
      - alert: TooFast
        from: bus
        expr: speed > 80
        by: [bus_id]
        for: 30s
