# Valetudo, robots
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM valetudo' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "valetudo/{robot}/BatteryStateAttribute/level"
    format: text
    stream: valetudo
    retained: keep
    columns: [{name: robot, from: "{robot}"}, {name: battery, from: "$", type: DOUBLE}]
  - topic: "valetudo/{robot}/StatusStateAttribute/status"
    format: text
    stream: valetudo
    retained: keep
    columns: [{name: robot, from: "{robot}"}, {name: status, from: "$"}]
