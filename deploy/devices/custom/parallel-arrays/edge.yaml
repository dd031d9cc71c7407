# Columns and values apart
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM matrix' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "shake/{sensor}"
    format: json
    stream: matrix
    rows: "$.x"
    time: {from: "$.t0", plus: "$.dt[@]"}
    columns:
      - {name: x, from: "@", type: DOUBLE}
      - {name: y, from: "$.y[@]", type: DOUBLE}
