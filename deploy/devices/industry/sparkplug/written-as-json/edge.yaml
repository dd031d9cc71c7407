# Sparkplug, written as JSON
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM sparkplug' |
#     signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "spJSON/{group}/DDATA/{node}/{device}"
    format: json
    stream: sparkplug
    time: {from: "$.timestamp"}
    columns:
      - {name: device, from: "{node}/{device}"}
      - {name: celsius, from: "$.metrics[?@.name=='Oven/Temperature'].value", type: DOUBLE}
      - {name: running, from: "$.metrics[?@.name=='Oven/Running'].value", type: BOOLEAN}
