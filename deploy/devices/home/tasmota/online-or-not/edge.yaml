# Tasmota, online or not
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM device_online' |
#     signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "tele/{device}/LWT"
    format: text
    stream: device_online
    columns:
      - {name: device, from: "{device}"}
      - {name: state, from: "$"}
