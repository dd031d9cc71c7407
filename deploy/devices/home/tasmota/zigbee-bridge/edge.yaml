# Tasmota, Zigbee bridge
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM zigbee' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "tele/{bridge}/SENSOR"
    format: json
    stream: zigbee
    rows: "$.ZbReceived.*"
    columns:
      - {name: device, from: "@.Device"}
      - {name: name, from: "@.Name"}
      - {name: celsius, from: "@.Temperature", type: DOUBLE}
      - {name: battery, from: "@.BatteryPercentage", type: BIGINT}
    time: {from: received}
