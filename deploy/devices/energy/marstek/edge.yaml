# Marstek batteries
#
# The Marstek app sends its requests on a similar topic, with `App` in place of `device`. This mapping does not read
# them.
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM marstek' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "hame_energy/+/device/{battery}/ctrl"
    format: pairs
    separator: ","
    stream: marstek
    columns:
      - {name: battery, from: "{battery}"}
      - {name: percent, from: "$.pe", type: DOUBLE}
      - {name: watts, from: "$.w1", type: DOUBLE}
