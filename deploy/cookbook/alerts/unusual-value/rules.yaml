# How do I get an alert on an unusual value?
#
# The alert uses the range rule (deploy/cookbook/anomalies/unusual-value). `seen` counts the earlier values. For real
# data, raise its minimum.
#
# rules.expected lists the alert's state transitions for the readings in input.lp. Run the test in this folder:
#   signalbox test tests.yaml

groups:
  - name: buses
    rules:
      - alert: UnusualSpeed
        from: unusual
        expr: seen >= 5 AND greatest(speed - high, low - speed) > 0.05 * (high - low)
        by: [bus_id]
