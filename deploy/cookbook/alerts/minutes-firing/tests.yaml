# signalbox test tests.yaml
rule_files: [../../schema.sql, rules.yaml]
tests:
  - name: b1 is full twice, and b2 stays full
    input_files: [input.lp]
    alert_rule_test:
      - {eval_time: 1m, alertname: BusFull, exp_alerts: [{exp_labels: {bus_id: b1}}]}
      - {eval_time: 6m, alertname: BusFull, exp_alerts: []}
      - {eval_time: 9m, alertname: BusFull, exp_alerts: [{exp_labels: {bus_id: b1}}, {exp_labels: {bus_id: b2}}]}
      - {eval_time: 10m10s, alertname: BusFull, exp_alerts: [{exp_labels: {bus_id: b2}}]}
