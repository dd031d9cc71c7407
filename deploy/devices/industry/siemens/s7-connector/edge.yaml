# Siemens S7 connector
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM s7' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "ie/d/j/simatic/v1/s7c1/dp/r/{plc}/{collection}"
    format: json
    stream: s7
    rows: "$.vals"
    time: {from: "@.ts"}
    columns:
      - {name: plc, from: "{plc}"}
      - {name: id, from: "@.id"}
      - {name: quality, from: "@.qc", type: BIGINT}
      - {name: value, from: "@.val"}
