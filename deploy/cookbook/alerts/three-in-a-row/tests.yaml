# signalbox test tests.yaml
rule_files: [../../schema.sql, pipeline.sql, rules.yaml]
tests:
  - name: fires with the third high reading
    input_files: [input.lp]
    alert_rule_test:
      - {eval_time: 15s, alertname: ThreeInARow, exp_alerts: []}
      - {eval_time: 25s, alertname: ThreeInARow, exp_alerts: [{exp_labels: {bus_id: b1}}]}
      - {eval_time: 35s, alertname: ThreeInARow, exp_alerts: []}
