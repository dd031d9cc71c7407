groups:
  - name: signalbox
    rules:
      - alert: SinkGap
        from: "`$health`"
        expr: CASE WHEN receiver LIKE 'sink %' THEN reason IS NOT NULL END
        by: [receiver]
        value: reason
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.receiver }} lacks results: {{ $value }}"
          description: "Databases are repaired automatically. signalbox sinks shows the progress, and what needs you."
