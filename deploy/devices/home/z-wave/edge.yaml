# Z-Wave, values of Z-Wave JS UI
#
# The topic levels after `zwave` are the node, the command class, the endpoint and the property. If a node has a
# location, the location is an extra level before the node.
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM z_wave' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "zwave/{node}/49/{endpoint}/Air_temperature"
    format: json
    stream: z_wave
    columns:
      - {name: node, from: "{node}"}
      - {name: endpoint, from: "{endpoint}"}
      - {name: celsius, from: "$.value", type: DOUBLE}
