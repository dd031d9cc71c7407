groups:
  - name: signalbox
    rules:
      - alert: StreamHeldBack
        from: "`$health`"
        expr: CASE WHEN waiting IS NOT NULL THEN coalesce(reason, '') RLIKE '^(holds back|lags on) stream ' END
        by: [agent]
        value: reason
        for: 10s
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.agent }} {{ $value }}"}
