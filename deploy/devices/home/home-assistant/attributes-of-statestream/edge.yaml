# Home Assistant, attributes of statestream
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM hass_attribute' |
#     signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "homeassistant/{domain}/{entity}/{attribute}"
    format: json
    stream: hass_attribute
    time: {from: received}
    columns:
      - {name: entity, from: "{domain}.{entity}"}
      - {name: attribute, from: "{attribute}"}
      - {name: value, from: "$"}
