groups:
  - name: site
    rules:
      - alert: BusFull
        from: bus
        expr: passengers >= capacity
        by: [id]
        for: 20s
        labels: {severity: page}
        annotations: {summary: "{{ $labels.id }} has {{ $value }} on board"}
