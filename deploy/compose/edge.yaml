# The agent of compose.yaml. Replace the mapping with those of your devices: docs/mapping.md
core: ["core:7401"]
data_dir: /var/lib/signalbox-edge
mqtt:
  brokers: ["tcp://broker:1883"]
mappings:
  - topic: "fleet/{bus}/telemetry"
    format: line_protocol
    time: {repeated: received}
