# American dates
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM hvac' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "hvac/{unit}"
    format: json
    stream: hvac
    time: {from: "$.stamp", format: "M/d/yyyy h:mm:ss a", zone: America/New_York}
    columns: [{name: celsius, from: "$.t", type: DOUBLE}]
