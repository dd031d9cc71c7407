# Node-RED, a whole message
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM flow' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "flows/out"
    format: json
    stream: flow
    time: {from: "$.date"}
    columns:
      - {name: source, from: "$.topic"}
      - {name: value, from: "$.payload.value", type: DOUBLE}
