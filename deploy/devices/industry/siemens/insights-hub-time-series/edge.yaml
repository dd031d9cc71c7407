# Siemens Insights Hub, time series
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM mindsphere' |
#     signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "tc/{tenant}/{client}/o/mc_v3/ts"
    format: json
    stream: mindsphere
    rows: "$.timeseries[*].values"
    time: {from: "@^.timestamp"}
    columns:
      - {name: point, from: "@.dataPointId"}
      - {name: value, from: "@.value"}
      - {name: quality, from: "@.qualityCode"}
