# signalbox test tests.yaml
rule_files: [../../schema.sql, rules.yaml]
tests:
  - name: fires after 30 seconds, and not for a short peak
    input_files: [input.lp]
    alert_rule_test:
      - {eval_time: 5s, alertname: TooFast, exp_alerts: []}
      - {eval_time: 45s, alertname: TooFast, exp_alerts: []}
      - {eval_time: 55s, alertname: TooFast, exp_alerts: [{exp_labels: {bus_id: b1}}]}
