groups:
  - name: signalbox
    rules:
      - alert: SiteOffline
        from: "`$health`"
        expr: state = 'offline'
        by: [agent]
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.agent }} is offline: nothing has come from it for ten minutes"}
      - alert: AgentBehind
        from: "`$health`"
        expr: minutes_behind >= 15
        by: [agent]
        value: minutes_behind
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.agent }} is {{ $value }} minutes behind: it has readings that it could not send yet"}
      - alert: SpoolFilling
        from: "`$health`"
        expr: spool_percent >= 70
        by: [agent]
        value: spool_percent
        labels: {severity: critical}
        annotations: {summary: "The spool of {{ $labels.agent }} is {{ $value }} % full: it cannot send. When it is full, its policy decides what happens to new readings"}
      - alert: ReadingsRejected
        from: "`$health`"
        expr: rejected_percent >= 5
        by: [agent]
        value: rejected_percent
        keep_firing_for: 15m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} % of the readings of {{ $labels.agent }} are rejected; the table $rejected says why"}
      - alert: DeviceClock
        from: "`$health`"
        expr: abs(seconds_ahead) >= 60
        by: [agent, device]
        value: seconds_ahead
        labels: {severity: warning}
        annotations: {summary: "The clock of {{ $labels.device }} is {{ $labels.clock }}. Its readings get the right times; set its time zone, or let it ask a time server"}
      - alert: NodeAway
        from: "`$health`"
        expr: state = 'away'
        by: [node]
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "The core node {{ $labels.node }} does not answer"}
      - alert: ReceiverFails
        from: "`$health`"
        expr: state = 'failing'
        by: [receiver]
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "No message reaches the receiver {{ $labels.receiver }}; signalbox receivers list says why"}
      - alert: DiskFilling
        from: "`$health`"
        expr: disk_free_percent < 10 OR coalesce(disk_full_hours, 24) < 24
        by: [node]
        value: disk_free_percent
        labels: {severity: critical}
        annotations: {summary: "The disk of {{ $labels.node }} is filling: {{ $value }} % are free"}
      - alert: BackupLate
        from: "`$health`"
        expr: backup_late_hours >= 1
        by: [node]
        value: backup_late_hours
        labels: {severity: critical}
        annotations: {summary: "The last backup should have been made {{ $value }} hours ago; signalbox status says why it fails"}
      - alert: CertificateEnds
        from: "`$health`"
        expr: certificate_days < 14
        by: [node]
        value: certificate_days
        labels: {severity: critical}
        annotations: {summary: "The certificate of {{ $labels.node }} ends in {{ $value }} days"}
