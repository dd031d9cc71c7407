groups:
  - name: signalbox
    rules:
      - alert: DataLost
        from: "`$conditions`"
        expr: class = 'lost' AND notify
        by: [code, subject]
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.message }}"
          description: >-
            {{ $labels.remedy }} See
            {{ with $externalURL }}{{ . }}/troubleshooting{{ else }}docs/troubleshooting.md{{ end }}#{{ $labels.code }}
      - alert: ResultsIncomplete
        from: "`$conditions`"
        expr: class = 'wrong' AND notify
        by: [code, subject]
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.message }}"
          description: >-
            {{ $labels.remedy }} See
            {{ with $externalURL }}{{ . }}/troubleshooting{{ else }}docs/troubleshooting.md{{ end }}#{{ $labels.code }}
      - alert: RuleCannotFire
        from: "`$conditions`"
        expr: class = 'blind' AND notify
        by: [code, subject]
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.message }}"
          description: >-
            {{ $labels.remedy }} See
            {{ with $externalURL }}{{ . }}/troubleshooting{{ else }}docs/troubleshooting.md{{ end }}#{{ $labels.code }}
