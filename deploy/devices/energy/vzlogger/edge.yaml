# vzlogger
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM vz' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "vzlogger/data/{channel}/raw"
    format: json
    stream: vz
    time: {from: "$.timestamp"}
    columns:
      - {name: channel, from: "{channel}"}
      - {name: value, from: "$.value", type: DOUBLE}
