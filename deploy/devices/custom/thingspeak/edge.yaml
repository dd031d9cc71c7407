# ThingSpeak
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM thingspeak' |
#     signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "channels/{channel}/publish"
    format: pairs
    stream: thingspeak
    time: {from: "$.created_at", zone: UTC}
    columns:
      - {name: channel, from: "{channel}"}
      - {name: celsius, from: "$.field1", type: DOUBLE}
      - {name: status, from: "$.status"}
