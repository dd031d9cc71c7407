# Actility ThingPark
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM thingpark' |
#     signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "thingpark/{customer}/uplink"
    format: json
    stream: thingpark
    time: {from: "$.DevEUI_uplink.Time"}
    columns:
      - {name: eui, from: "$.DevEUI_uplink.DevEUI"}
      - {name: payload, from: "$.DevEUI_uplink.payload_hex"}
      - {name: snr, from: "$.DevEUI_uplink.LrrSNR", type: DOUBLE}
