# Kepware IoT gateway
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM kepware' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "iotgateway"
    format: json
    stream: kepware
    rows: "$.values"
    time: {from: "@.t"}
    columns:
      - {name: tag, from: "@.id"}
      - {name: value, from: "@.v", type: DOUBLE}
      - {name: good, from: "@.q", type: BOOLEAN}
