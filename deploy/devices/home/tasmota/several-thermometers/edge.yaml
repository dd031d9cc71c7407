# Tasmota, several thermometers
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM thermometer' |
#     signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "tele/{device}/SENSOR"
    format: json
    stream: thermometer
    rows: "$[?@.Temperature]"
    time: {from: "$.Time", zone: UTC}
    columns:
      - {name: device, from: "{device}"}
      - {name: sensor, from: "key(@)"}
      - {name: id, from: "@.Id"}
      - {name: celsius, from: "@.Temperature", type: DOUBLE}
