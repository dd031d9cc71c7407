# AIS receiver
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM ais' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "ais/{station}"
    format: json
    stream: ais
    time: {from: "$.rxtime", zone: UTC}
    columns:
      - {name: mmsi, from: "$.mmsi", type: BIGINT}
      - {name: lat, from: "$.lat", type: DOUBLE}
      - {name: lon, from: "$.lon", type: DOUBLE}
      - {name: knots, from: "$.speed", type: DOUBLE}
