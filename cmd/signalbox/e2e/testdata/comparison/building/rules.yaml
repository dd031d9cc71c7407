groups:
  - name: site
    rules:
      - alert: PolledLeak
        from: polled
        expr: wet
        by: [id]
      - alert: Leak
        from: leak
        expr: wet
        by: [id]
        labels: {severity: page}
        annotations: {summary: "Water in the {{ $labels.id }}"}
      - alert: Probe
        from: probe
        expr: celsius > -15
        by: [id]
        absent_for: 75s
      - alert: Silent
        from: radio
        by: [id]
        absent_for: 60s
      - alert: DoorOpen
        from: door
        expr: open
        by: [id]
        for: 45s
