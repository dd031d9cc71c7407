groups:
  - name: site
    rules:
      - alert: TooWarm
        from: freezer
        expr: celsius > -15
        by: [id]
        for: 20s
        labels: {severity: page}
        annotations: {summary: "{{ $labels.id }} has {{ $value }} °C"}
