# Meshtastic, numbers without a decimal point
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM mesh' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "msh/{region}/2/json/{channel}/{gateway}"
    format: json
    stream: mesh
    time: {from: "$.timestamp"}
    columns:
      - {name: node, from: "$.from", type: BIGINT}
      - {name: latitude_i, from: "$.payload.latitude_i", type: BIGINT}
      - {name: battery, from: "$.payload.battery_level", type: BIGINT}
