# ESPHome, sensors
#
# ESPHome sends `nan` while a sensor has no reading, for example when a distance sensor gets no echo. `no_value` turns
# `nan` into NULL. If `nan` always means a broken probe, leave `no_value` out, so that `nan` is refused as an invalid
# number. Without `no_value`, the alert `RuleCannotFire` fires when a probe that worked before sends only `nan`,
# provided that a rule reads the column.
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM esphome' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "{node}/sensor/{sensor}/state"
    format: text
    stream: esphome
    columns:
      - {name: node, from: "{node}"}
      - {name: sensor, from: "{sensor}"}
      - {name: value, from: "$", type: DOUBLE, no_value: [nan]}
