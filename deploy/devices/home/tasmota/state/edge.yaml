# Tasmota, state
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM device_state' |
#     signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "tele/{device}/STATE"
    format: json
    stream: device_state
    time: {from: "$.Time", zone: UTC}
    columns:
      - {name: device, from: "{device}"}
      - {name: on, from: "$.POWER", type: BOOLEAN}
      - {name: uptime, from: "$.UptimeSec", type: BIGINT}
      - {name: rssi, from: "$.Wifi.Signal", type: BIGINT}
