# signalbox test tests.yaml
rule_files: [../../schema.sql, rules.yaml]
tests:
  - name: fires at capacity, and resolves below 90 % of it
    input_files: [input.lp]
    alert_rule_test:
      - {eval_time: 5s, alertname: BusFull, exp_alerts: []}
      - {eval_time: 15s, alertname: BusFull, exp_alerts: [{exp_labels: {bus_id: b1}}]}
      - {eval_time: 25s, alertname: BusFull, exp_alerts: [{exp_labels: {bus_id: b1}}]}
      - {eval_time: 35s, alertname: BusFull, exp_alerts: []}
