# LuxPower through lxp-bridge
#
# lxp-bridge splits one reading across several messages. Each message becomes a row with the values that it contains.
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM lux' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "lxp/{inverter}/inputs/+"
    format: json
    stream: lux
    columns:
      - {name: inverter, from: "{inverter}"}
      - {name: soc, from: "$.soc", type: DOUBLE}
      - {name: celsius, from: "$.t_inner", type: DOUBLE}
