# evcc
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM evcc' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "evcc/#"
    format: text
    stream: evcc
    columns:
      - {name: key, from: "{#}"}
      - {name: value, from: "$"}
