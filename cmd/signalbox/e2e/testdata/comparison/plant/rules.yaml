groups:
  - name: site
    rules:
      - alert: RunsDry
        from: latest
        expr: running = 1 AND flow = 0
        by: [id]
      - alert: Loss
        from: latest
        expr: inflow - outflow > 5
        by: [id]
        for: 10s
      - alert: HighInflow
        from: channel
        expr: v > 65 AND tag = 'inflow'
        by: [id]
        labels: {severity: page}
        annotations: {summary: "{{ $labels.id }} takes {{ $value }} l/min"}
