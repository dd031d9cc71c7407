# Date and time apart
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM press' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "press/{machine}"
    format: json
    stream: press
    time: {from: "$.date", plus: "$.time", zone: Europe/Helsinki}
    columns:
      - {name: machine, from: "press {machine}"}
      - {name: tons, from: "$.tons", type: DOUBLE}
