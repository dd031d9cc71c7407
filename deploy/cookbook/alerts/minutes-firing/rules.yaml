# For how many minutes was each bus full last week?
#
# query.sql adds up the episodes of this alert.
#
# Run its test in this folder:
#   signalbox test tests.yaml

groups:
  - name: buses
    rules:
      - alert: BusFull
        from: bus
        expr: passengers >= capacity
        by: [bus_id]
