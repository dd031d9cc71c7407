# ChirpStack 4, location
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM location' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "application/{application}/device/{eui}/event/location"
    format: json
    stream: location
    columns:
      - {name: device, from: "{eui}"}
      - {name: lat, from: "$.location.latitude", type: DOUBLE}
      - {name: lon, from: "$.location.longitude", type: DOUBLE}
      - {name: source, from: "$.location.source"}
