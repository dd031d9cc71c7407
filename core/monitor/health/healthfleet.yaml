groups:
  - name: signalbox
    rules:
      - alert: AgentConfigFails
        from: "`$health`"
        expr: CASE WHEN config IS NOT NULL THEN coalesce(config_error, rules_error) IS NOT NULL AND state <> 'retired' END
        by: [agent]
        value: coalesce(config_error, rules_error)
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.agent }} cannot run its configuration or on-board rules: {{ $value }}"}
