# TeslaMate
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM teslamate' |
#     signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "teslamate/cars/{car}/{key}"
    format: text
    stream: teslamate
    columns:
      - {name: car, from: "{car}", type: BIGINT}
      - {name: key, from: "{key}"}
      - {name: value, from: "$"}
