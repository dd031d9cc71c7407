# zigbee2mqtt, climate
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM climate' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "zigbee2mqtt/{device}"
    format: json
    stream: climate
    retained: skip
    time: {from: "$.last_seen"}
    columns:
      - {name: device, from: "{device}"}
      - {name: celsius, from: "$.temperature", type: DOUBLE, required: true}
      - {name: humidity, from: "$.humidity", type: DOUBLE}
      - {name: battery, from: "$.battery", type: BIGINT}
