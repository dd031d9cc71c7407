# ESP Easy, several values in a text
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM espeasy' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "espeasy/{unit}/bme"
    format: csv
    separator: ":"
    stream: espeasy
    columns:
      - {name: unit, from: "{unit}"}
      - {name: celsius, from: "$[0]", type: DOUBLE}
      - {name: humidity, from: "$[1]", type: DOUBLE}
      - {name: hpa, from: "$[2]", type: DOUBLE}
