# Dragino, soil probe that writes numbers as text
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM soil' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "v3/{application}/devices/{device}/up"
    format: json
    stream: soil
    time: {from: "$.received_at"}
    columns:
      - {name: device, from: "{device}"}
      - {name: water, from: "$.uplink_message.decoded_payload.water_SOIL", type: DOUBLE}
      - {name: celsius, from: "$.uplink_message.decoded_payload.temp_SOIL", type: DOUBLE}
      - {name: conductivity, from: "$.uplink_message.decoded_payload.conduct_SOIL", type: BIGINT}
