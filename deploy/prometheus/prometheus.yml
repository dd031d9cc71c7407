# Prometheus for Signalbox: the health of nodes and agents, and your own tables as metrics.
#   prometheus --config.file=prometheus.yml
global: {scrape_interval: 15s, evaluation_interval: 15s}
rule_files: [rules.yml]
# alerting: {alertmanagers: [{static_configs: [{targets: ["127.0.0.1:9093"]}]}]}

scrape_configs:
  - job_name: signalbox-core
    # With certificates, from another machine, or once the cluster has a login: signalbox token create prometheus --role read
    # authorization: {credentials_file: signalbox.token}
    # With certificates, also:
    # scheme: https
    # tls_config: {ca_file: ca.pem}
    static_configs: [{targets: ["127.0.0.1:7400"]}]   # each node

  - job_name: signalbox-edge
    static_configs: [{targets: ["127.0.0.1:7480"]}]   # each agent: http in edge.yaml

  # A SELECT: columns with numbers, times or truth become metrics of their name, columns with text their labels.
  # Ask one node only, and for one row of each device. This job needs the same token and TLS settings as signalbox-core.
  - job_name: signalbox-tables
    metrics_path: /v1/query
    params:
      format: [prometheus]
      q: ["SELECT freezer, celsius, door_open, time AS last_reading_seconds FROM freezer_now"]
    static_configs: [{targets: ["127.0.0.1:7400"]}]
