groups:
  - name: signalbox
    rules:
      - alert: AgentCertificateExpires
        from: "`$health`"
        expr: CASE WHEN version IS NOT NULL THEN coalesce(agent_certificate_days < 30, false) END
        by: [agent]
        value: agent_certificate_days
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.agent }} has {{ $value }} days left"
          description: "An enrolled agent renews it when it connects. After expiry, invite and enroll the agent again."
