# The Things Stack 3, join
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM ttn_join' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "v3/{application}/devices/{device}/join"
    format: json
    stream: ttn_join
    time: {from: "$.received_at"}
    columns:
      - {name: device, from: "{device}"}
      - {name: address, from: "$.end_device_ids.dev_addr"}
