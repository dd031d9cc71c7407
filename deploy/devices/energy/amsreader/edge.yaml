# amsreader, Nordic meters
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM ams' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "ams/{meter}"
    format: json
    stream: ams
    time: {from: "$.t"}
    columns:
      - {name: meter, from: "$.id"}
      - {name: watts, from: "$.data.P", type: BIGINT}
      - {name: l1, from: "$.data.I1", type: DOUBLE}
