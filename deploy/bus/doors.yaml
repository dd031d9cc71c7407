groups:
  - name: doors
    rules:
      - alert: TripAtCapacity
        from: trip_load JOIN vehicle_types USING (vehicle_type)
        expr: on_board >= capacity
        resolve: on_board < 0.9 * capacity
        value: on_board
        by: [bus_id]
        labels: {severity: page}
        annotations:
          summary: "The door counters of bus {{ $labels.bus_id }} show {{ $value }} on board"
