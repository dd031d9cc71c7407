# Azure IoT Central export
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM central' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "central/telemetry"
    format: json
    stream: central
    time: {from: "$.enqueuedTime"}
    columns:
      - {name: device, from: "$.deviceId"}
      - {name: celsius, from: "$.telemetry.temp", type: DOUBLE}
      - {name: lat, from: "$.telemetry.location.lat", type: DOUBLE}
