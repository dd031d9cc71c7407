# zigbee2mqtt, available or not
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM available' |
#     signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "zigbee2mqtt/{device}/availability"
    format: json
    stream: available
    time: {from: received}
    columns:
      - {name: device, from: "{device}"}
      - {name: state, from: "$.state"}
