# Ruter, position of a vehicle
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM ruter' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "{authority}/{operator}/{vehicle}/adt/v4/telemetry/gnss"
    format: json
    stream: ruter
    time: {from: "$.eventTimestamp"}
    columns:
      - {name: vehicle, from: "{vehicle}"}
      - {name: lat, from: "$.latitude", type: DOUBLE}
      - {name: lon, from: "$.longitude", type: DOUBLE}
      - {name: speed, from: "$.speedOverGround", type: DOUBLE}
