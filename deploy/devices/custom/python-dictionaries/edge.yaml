# A dictionary printed by Python
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM pi' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "pi/{name}"
    format: json
    stream: pi
    time: {from: "$.ts"}
    columns:
      - {name: celsius, from: "$.temp", type: DOUBLE}
      - {name: fan, from: "$.fan", type: BOOLEAN}
      - {name: note, from: "$.note"}
