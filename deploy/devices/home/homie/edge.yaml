# Homie
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM homie' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "homie/{device}/$state"
    format: text
    stream: homie
    columns: [{name: device, from: "{device}"}, {name: property, value: state}, {name: value, from: "$"}]
  - topic: "homie/{device}/{node}/{property}"
    format: text
    stream: homie
    columns: [{name: device, from: "{device}"}, {name: property, from: "{node}/{property}"}, {name: value, from: "$"}]
