# Cumulocity SmartREST
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM c8y' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "s/us"
    format: csv
    stream: c8y
    where: "@[0]=='211'"
    columns: [{name: celsius, from: "$[1]", type: DOUBLE}]
