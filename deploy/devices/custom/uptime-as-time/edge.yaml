# Time since the board started
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM esp' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "esp/{board}"
    format: json
    stream: esp
    time: {from: "$.millis"}
    columns: [{name: adc, from: "$.adc", type: BIGINT}]
