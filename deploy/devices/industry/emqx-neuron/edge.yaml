# EMQX Neuron, values and errors
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM neuron' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "neuron/{driver}"
    format: json
    stream: neuron
    rows: "$.values.*"
    time: {from: "$.timestamp"}
    columns:
      - {name: grp, from: "$.group"}
      - {name: tag, from: "key(@)"}
      - {name: value, from: "@", type: DOUBLE}
