groups:
  - name: headways
    rules:
      # Ends five minutes after the last such arrival, also if the bus has left for the depot.
      - alert: BusesBunched
        from: headways
        expr: minutes < 0.2 * planned AND ahead <> bus_id
        value: round(60 * minutes)
        by: [route, bus_id]
        keep_firing_for: 5m
        labels: {severity: info}
        annotations:
          summary: "Bus {{ $labels.bus_id }} is only {{ $value }} s behind the previous one on {{ $labels.route }}"
