# How do I get an alert when a sensor stops while the device goes on?
#
# The condition is evaluated again every second, on the last reading that had a passenger count. For other readings the
# `CASE` gives NULL, so they are ignored. The plan that `apply` prints warns that, with this rule, late readings can
# record episodes that never happened (docs/late-data.md#late-summaries).
#
# rules.expected lists the alert's state transitions for the readings in input.lp. Run the test in this folder:
#   signalbox test tests.yaml

groups:
  - name: buses
    rules:
      - alert: CounterSilent
        from: bus
        expr: CASE WHEN passengers IS NOT NULL THEN now() - time > INTERVAL 10 MINUTES END
        by: [bus_id]
