# Lobaro, telegrams of a wM-Bus reader
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM wmbus' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "LOB/{eui}/up/data"
    format: json
    stream: wmbus
    rows: "$.d.batch"
    time: {from: "@.timestamp"}
    columns:
      - {name: reader, from: "$.i"}
      - {name: mode, from: "@.mode"}
      - {name: rssi, from: "@.rssi", type: BIGINT}
      - {name: telegram, from: "@.telegram"}
