# OpenDTU, inverter
#
# OpenDTU publishes with QoS 0, so its broker needs `queue_qos0_messages` (docs/install.md#a-broker-for-your-devices)
# to keep readings while the agent restarts.
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM dtu' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "solar/dtu/heap/{item}"    # the gateway itself, which is no inverter
    format: text
    stream: dtu_heap
    retained: skip
    columns: [{name: item, from: "{item}"}, {name: bytes, from: "$", type: BIGINT}]
  - topic: "solar/{inverter}/device/{item}"
    format: text
    stream: dtu_info
    retained: keep
    columns: [{name: inverter, from: "{inverter}"}, {name: item, from: "{item}"}, {name: value, from: "$"}]
  - topic: "solar/{inverter}/{channel}/name"
    format: text
    stream: dtu_info
    retained: keep
    columns:
      - {name: inverter, from: "{inverter}"}
      - {name: item, from: "{channel}/name"}
      - {name: value, from: "$", else: unnamed}
  - topic: "solar/{inverter}/{channel}/{metric}"
    format: text
    stream: dtu
    retained: skip
    columns:
      - {name: inverter, from: "{inverter}"}
      - {name: channel, from: "{channel}"}
      - {name: metric, from: "{metric}"}
      - {name: value, from: "$", type: DOUBLE}
