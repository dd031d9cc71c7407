# signalbox test tests.yaml
rule_files: [../../schema.sql, pipeline.sql, rules.yaml]
tests:
  - name: fires for a value outside the earlier range
    input_files: [input.lp]
    alert_rule_test:
      - {eval_time: 45s, alertname: UnusualSpeed, exp_alerts: []}
      - {eval_time: 55s, alertname: UnusualSpeed, exp_alerts: [{exp_labels: {bus_id: b1}}]}
      - {eval_time: 1m5s, alertname: UnusualSpeed, exp_alerts: []}
