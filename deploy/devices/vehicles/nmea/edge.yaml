# GPS receiver, NMEA sentences
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM nmea' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "gps/{ship}"
    format: nmea
    stream: nmea
    columns:
      - {name: ship, from: "{ship}"}
      - {name: fix, from: "$.fix", type: BOOLEAN}
      - {name: latitude, from: "$.latitude", type: DOUBLE}
      - {name: longitude, from: "$.longitude", type: DOUBLE}
      - {name: kmh, from: "$.speed_kmh", type: DOUBLE}
      - {name: altitude, from: "$.altitude", type: DOUBLE}
