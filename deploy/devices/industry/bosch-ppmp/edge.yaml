# Bosch PPMP, series with offsets
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM ppmp' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "ppmp/{line}"
    format: json
    stream: ppmp
    rows: "$.measurements[0].series.temperature"
    time: {from: "$.measurements[0].ts", plus: "$.measurements[0].series.time[@]", unit: ms}
    columns:
      - {name: device, from: "$.device.id"}
      - {name: celsius, from: "@", type: DOUBLE}
