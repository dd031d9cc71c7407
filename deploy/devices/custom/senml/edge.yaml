# SenML, base time and offsets
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM senml' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "senml/{gateway}"
    format: senml
    stream: senml
    rows: "$"
    time: {from: "@.bt", plus: "@.t"}
    columns:
      - {name: device, from: "@.bn"}
      - {name: name, from: "@.n"}
      - {name: value, from: "@.v", type: DOUBLE}
