# How does an alert on an event end?
#
# No later reading clears an event, so `keep_firing_for` resolves the alert five minutes after the last event.
#
# rules.expected lists the alert's state transitions for the readings in input.lp. Run the test in this folder:
#   signalbox test tests.yaml

groups:
  - name: buses
    rules:
      - alert: Emergency
        from: trip
        expr: event = 'emergency'
        by: [bus_id]
        keep_firing_for: 5m
