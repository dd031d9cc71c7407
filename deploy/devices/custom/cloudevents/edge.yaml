# CloudEvents
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM events' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "events/{area}"
    format: json
    stream: events
    columns:
      - {name: source, from: "$.source"}
      - {name: kind, from: "$.type"}
      - {name: level, from: "$.data.level", type: DOUBLE}
