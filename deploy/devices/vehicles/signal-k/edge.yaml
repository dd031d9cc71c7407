# Signal K, values of a boat
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM signalk' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "vessels/self/delta"
    format: json
    stream: signalk
    rows: "$.updates[*].values"
    time: {from: "@^.timestamp"}
    columns:
      - {name: path, from: "@.path"}
      - {name: value, from: "@.value", type: DOUBLE}
      - {name: source, from: "@^.$source"}
