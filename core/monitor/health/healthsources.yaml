groups:
  - name: signalbox
    rules:
      - alert: BrokerAway
        from: "`$health`"
        expr: state = 'no source'
        resolve: state IN ('live', 'parked', 'retired')
        by: [agent]
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.agent }} cannot reach its broker or another source: nobody watches the devices behind it. Check the broker and the network; signalbox agents show {{ $labels.agent }} has the cause"}
