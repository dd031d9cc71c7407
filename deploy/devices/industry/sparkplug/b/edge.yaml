# Sparkplug B
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM sparkplug_b' |
#     signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "spBv1.0/{group_id}/+/{node}/{device}"
    format: sparkplug
    stream: sparkplug_b
    columns:
      - {name: node, from: "{node}"}
      - {name: device, from: "{device}"}
      - {name: celsius, from: "$['Oven/Temperature']", type: DOUBLE}
      - {name: online, from: "$.online", type: BOOLEAN}
