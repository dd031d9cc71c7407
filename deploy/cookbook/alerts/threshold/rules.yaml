# How do I get an alert when a bus is full?
#
# The threshold in `resolve` is lower than the one in `expr`, so that one passenger who leaves does not end the alert.
#
# rules.expected lists the alert's state transitions for the readings in input.lp. Run the test in this folder:
#   signalbox test tests.yaml

groups:
  - name: buses
    rules:
      - alert: BusFull
        from: bus
        expr: passengers >= capacity
        resolve: passengers < 0.9 * capacity
        by: [bus_id]
