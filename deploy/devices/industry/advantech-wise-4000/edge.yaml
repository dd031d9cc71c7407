# Advantech WISE-4000
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM wise' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "Advantech/{module}/data"
    format: json
    stream: wise
    time: {from: "$.t"}
    columns:
      - {name: module, from: "{module}"}
      - {name: di1, from: "$.di1", type: BOOLEAN}
      - {name: ai1, from: "$['ai1 eg']", type: DOUBLE}
