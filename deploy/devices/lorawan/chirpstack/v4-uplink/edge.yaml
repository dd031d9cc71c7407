# ChirpStack 4, uplink
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM lora' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "application/{application}/device/{eui}/event/up"
    format: json
    stream: lora
    time: {from: "$.time"}
    columns:
      - {name: device, from: "$.deviceInfo.deviceName"}
      - {name: eui, from: "{eui}"}
      - {name: celsius, from: "$.object.temperature", type: DOUBLE}
      - {name: humidity, from: "$.object.humidity", type: DOUBLE}
      - {name: rssi, from: "max($.rxInfo[*].rssi)", type: BIGINT}
