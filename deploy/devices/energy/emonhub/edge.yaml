# emonhub, values of a node
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM emon' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "emonhub/rx/{node}/values"
    format: csv
    stream: emon
    columns:
      - {name: node, from: "{node}"}
      - {name: power1, from: "$[0]", type: DOUBLE}
      - {name: power2, from: "$[1]", type: DOUBLE}
      - {name: celsius, from: "$[2]", type: DOUBLE}
