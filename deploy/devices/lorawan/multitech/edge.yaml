# MultiTech, uplink
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM multitech' |
#     signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "lora/{eui}/up"
    format: json
    stream: multitech
    columns:
      - {name: eui, from: "$.deveui"}
      - {name: data, from: "$.data"}
      - {name: rssi, from: "$.rssi", type: BIGINT}
