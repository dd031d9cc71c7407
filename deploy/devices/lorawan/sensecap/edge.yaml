# SenseCAP, measurements by number
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM sensecap' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "v3/{application}/devices/{device}/up"
    format: json
    stream: sensecap
    time: {from: "$.received_at"}
    columns:
      - {name: device, from: "{device}"}
      - {name: celsius, from: "$.uplink_message.decoded_payload.messages[?@.measurementId=='4097'].measurementValue", type: DOUBLE}
      - {name: humidity, from: "$.uplink_message.decoded_payload.messages[?@.measurementId=='4098'].measurementValue", type: DOUBLE}
