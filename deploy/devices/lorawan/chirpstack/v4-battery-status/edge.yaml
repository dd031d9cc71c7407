# ChirpStack 4, battery status
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM battery' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "application/{application}/device/{eui}/event/status"
    format: json
    stream: battery
    columns:
      - {name: device, from: "$.deviceInfo.deviceName"}
      - {name: level, from: "$.batteryLevel", type: DOUBLE}
      - {name: margin, from: "$.margin", type: BIGINT}
