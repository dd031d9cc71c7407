groups:
  - name: signalbox
    rules:
      - alert: QuerySuspended
        from: "`$health`"
        expr: query_suspended
        by: [query_name]
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.query_name }} is suspended and processes no readings"
          description: "signalbox status gives the reason. Change the table or rule and apply it, or drop it."
      - alert: NodeOverloaded
        from: "`$health`"
        expr: CASE WHEN node IS NOT NULL THEN coalesce(busy_percent >= 80, false) END
        by: [node]
        value: costliest_query
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} cannot keep up, so alerts may be late. The most expensive query is {{ $value }}"
          description: "signalbox status shows the share of processing time of each table and rule."
