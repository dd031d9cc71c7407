# Lines of JSON
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM batch' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "batch/{meter}"
    format: json
    stream: batch
    columns: [{name: pulses, from: "$.p", type: BIGINT}]
