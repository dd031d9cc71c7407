groups:
  - name: site
    rules:
      - alert: LowOutput
        from: output
        expr: parts < 5 AND id = 'feed'
        by: [id]
      - alert: Jam
        from: line
        expr: jam
        by: [id]
        labels: {severity: page}
        annotations: {summary: "{{ $labels.id }} is jammed"}
