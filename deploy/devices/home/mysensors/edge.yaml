# MySensors
#
# The last topic level is a numeric code for the measured quantity, such as 0 for temperature. A node sends messages
# about itself on `mygateway1-out/{node}/255/3/+/{quantity}`.
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM mysensors' |
#     signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "mygateway1-out/{node}/{child}/1/+/{quantity}"
    format: text
    stream: mysensors
    columns:
      - {name: node, from: "{node}"}
      - {name: child, from: "{child}"}
      - {name: quantity, from: "{quantity}", names: {"0": temperature, "1": humidity}}
      - {name: value, from: "$", type: DOUBLE}
