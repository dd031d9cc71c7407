# DSMR reader, one value a topic
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM dsmr' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "dsmr/reading/{reading}"
    format: text
    stream: dsmr
    columns:
      - {name: reading, from: "{reading}"}
      - {name: value, from: "$", type: DOUBLE}
