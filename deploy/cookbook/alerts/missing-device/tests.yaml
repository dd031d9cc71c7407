# signalbox test tests.yaml
rule_files: [../../schema.sql, rules.yaml]
tests:
  - name: fires after five silent minutes, until the bus is back
    input_files: [input.lp]
    alert_rule_test:
      - {eval_time: 4m50s, alertname: BusMissing, exp_alerts: []}
      - {eval_time: 5m10s, alertname: BusMissing, exp_alerts: [{exp_labels: {bus_id: b1}}]}
      - {eval_time: 7m40s, alertname: BusMissing, exp_alerts: []}
