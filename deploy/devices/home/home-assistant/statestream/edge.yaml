# Home Assistant, statestream
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM hass' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "homeassistant/{domain}/{entity}/state"
    format: text
    stream: hass
    columns:
      - {name: domain, from: "{domain}"}
      - {name: entity, from: "{entity}"}
      - {name: state, from: "$"}
