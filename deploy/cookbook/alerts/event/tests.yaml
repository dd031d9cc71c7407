# signalbox test tests.yaml
rule_files: [../../schema.sql, rules.yaml]
tests:
  - name: resolves five minutes after the event
    input_files: [input.lp]
    alert_rule_test:
      - {eval_time: 10s, alertname: Emergency, exp_alerts: [{exp_labels: {bus_id: b1}}]}
      - {eval_time: 4m50s, alertname: Emergency, exp_alerts: [{exp_labels: {bus_id: b1}}]}
      - {eval_time: 5m10s, alertname: Emergency, exp_alerts: []}
