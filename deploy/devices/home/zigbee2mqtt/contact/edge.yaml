# zigbee2mqtt, contact
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM contact' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "zigbee2mqtt/{door}"
    format: json
    stream: contact
    time: {from: "$.last_seen"}
    columns:
      - {name: door, from: "{door}"}
      - {name: closed, from: "$.contact", type: BOOLEAN, required: true}
      - {name: battery, from: "$.battery", type: BIGINT}
