# WLED, its state as XML
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM wled_state' |
#     signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "wled/{lamp}/v"
    format: xml
    stream: wled_state
    time: {from: received}
    columns:
      - {name: lamp, from: "{lamp}"}
      - {name: brightness, from: "$.vs.ac", type: BIGINT}
