# Ecowitt gateway
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM ecowitt' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "ecowitt/{station}"
    format: pairs
    stream: ecowitt
    time: {from: "$.dateutc", zone: UTC}
    columns:
      - {name: station, from: "{station}"}
      - {name: fahrenheit, from: "$.tempf", type: DOUBLE}
      - {name: humidity, from: "$.humidity", type: BIGINT}
      - {name: rain, from: "$.drain_piezo", type: DOUBLE}
