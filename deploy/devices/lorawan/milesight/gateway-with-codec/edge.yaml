# Milesight gateway, with its codec
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM milesight' |
#     signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "milesight/{eui}"
    format: json
    stream: milesight
    time: {from: "$.gatewayTime"}
    columns:
      - {name: eui, from: "$.devEUI"}
      - {name: celsius, from: "$.temperature", type: DOUBLE}
      - {name: humidity, from: "$.humidity", type: DOUBLE}
      - {name: co2, from: "$.co2", type: BIGINT}
