# Traccar, forwarded position
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM traccar' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "traccar/positions"
    format: json
    stream: traccar
    time: {from: "$.position.fixTime"}
    columns:
      - {name: device, from: "$.device.name"}
      - {name: lat, from: "$.position.latitude", type: DOUBLE}
      - {name: knots, from: "$.position.speed", type: DOUBLE}
      - {name: motion, from: "$.position.attributes.motion", type: BOOLEAN}
