# The core node of compose.yaml. All keys: docs/settings.md
listen: 0.0.0.0:7400
agent_listen: 0.0.0.0:7401
agent_addresses: ["127.0.0.1:7401"]
external_url: http://127.0.0.1:7400
http: plain    # remove this before you publish port 7400 beyond loopback
data_dir: /var/lib/signalbox
tokens:
  - {name: compose, role: admin, secret: "file:/var/lib/signalbox-client/token"}
backup:
  to: /var/lib/signalbox-backups
mqtt:
  brokers: ["tcp://broker:1883"]
cassandra:
  hosts: [cassandra]
  create_schema: true
  replication: "{'class': 'NetworkTopologyStrategy', 'replication_factor': 1}"
