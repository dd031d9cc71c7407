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
      - alert: KilnHot
        from: kiln_peak
        expr: celsius > 1200
        by: [id]
      - alert: GuardOpen
        from: guard_now
        expr: open
        by: [id]
        keep_firing_for: 1h
      - alert: ChillerTripped
        from: chiller
        expr: tripped
        value: celsius
        by: [id]
        labels: {severity: "{{ if gt $value 25.0 }}page{{ else }}ticket{{ end }}"}
        annotations: {summary: "The water has {{ $value }} °C"}
