# Fronius, values by device number
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM fronius' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "fronius/inverters"
    format: json
    stream: fronius
    rows: "$.Body.Data.PAC.Values.*"
    time: {from: "$.Head.Timestamp"}
    columns:
      - {name: inverter, from: "key(@)"}
      - {name: watts, from: "@", type: DOUBLE}
      - {name: unit, from: "$.Body.Data.PAC.Unit"}
