# Weather Underground upload
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM wu' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "wu/upload"
    format: pairs
    stream: wu
    time: {from: "$.dateutc", zone: UTC}
    columns:
      - {name: station, from: "$.ID"}
      - {name: fahrenheit, from: "$.tempf", type: DOUBLE}
      - {name: mph, from: "$.windspeedmph", type: DOUBLE}
