# OVMS, metrics of a car
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM ovms' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "ovms/{user}/{car}/metric/#"
    format: text
    stream: ovms
    columns:
      - {name: car, from: "{car}"}
      - {name: metric, from: "{#}"}
      - {name: value, from: "$"}
