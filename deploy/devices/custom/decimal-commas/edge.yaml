# Freezer logger, decimal comma
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM freezer' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "logger/{logger}"
    format: csv
    separator: ";"
    stream: freezer
    time: {from: "$[0]", zone: Europe/Berlin}
    columns:
      - {name: logger, from: "{logger}"}
      - {name: celsius, from: "$[1]", type: DOUBLE}
      - {name: door, from: "$[2]"}
