# A number with its unit
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM tank' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "tank/{tank}"
    format: text
    stream: tank
    columns:
      - {name: tank, from: "{tank}"}
      - {name: litres, from: "$", type: DOUBLE, unit: l}
