# signalbox test tests.yaml
rule_files: [../../schema.sql, rules.yaml]
tests:
  - name: fires after ten minutes without a passenger count
    input_files: [input.lp]
    alert_rule_test:
      - {eval_time: 9m50s, alertname: CounterSilent, exp_alerts: []}
      - {eval_time: 10m10s, alertname: CounterSilent, exp_alerts: [{exp_labels: {bus_id: b1}}]}
      - {eval_time: 13m30s, alertname: CounterSilent, exp_alerts: []}
