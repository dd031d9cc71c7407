# The Things Stack 3, uplink
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM ttn' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "v3/{application}/devices/{device}/up"
    format: json
    stream: ttn
    time: {from: "$.uplink_message.received_at"}
    columns:
      - {name: device, from: "{device}"}
      - {name: celsius, from: "$.uplink_message.decoded_payload.temperature", type: DOUBLE}
      - {name: volts, from: "$.uplink_message.decoded_payload.battery", type: DOUBLE}
      - {name: gateway, from: "$.uplink_message.rx_metadata[0].gateway_ids.gateway_id"}
