# WLED, brightness
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM wled' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "wled/{lamp}/g"
    format: text
    stream: wled
    columns:
      - {name: lamp, from: "{lamp}"}
      - {name: brightness, from: "$", type: BIGINT}
