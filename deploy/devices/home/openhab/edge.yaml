# openHAB, quantity with its unit
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM openhab' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "openhab/{item}/state"
    format: text
    stream: openhab
    columns:
      - {name: item, from: "{item}"}
      - {name: celsius, from: "$", type: DOUBLE, unit: "°C"}
