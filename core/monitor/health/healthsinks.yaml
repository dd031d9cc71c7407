groups:
  - name: signalbox
    rules:
      - alert: SinkBehind
        from: "`$health`"
        expr: state = 'behind'
        by: [receiver]
        labels: {severity: critical}
        annotations: {summary: "Results wait: the {{ $labels.receiver }} takes none, or not fast enough; signalbox status says why"}
