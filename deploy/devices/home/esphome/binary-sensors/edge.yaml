# ESPHome, binary sensors
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM motion' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "{node}/binary_sensor/{sensor}/state"
    format: text
    stream: motion
    columns:
      - {name: node, from: "{node}"}
      - {name: sensor, from: "{sensor}"}
      - {name: on, from: "$", type: BOOLEAN}
