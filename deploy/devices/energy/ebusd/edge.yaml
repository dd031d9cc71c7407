# ebusd, fields of a message
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM ebus' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "ebusd/{circuit}/{message}"
    format: json
    stream: ebus
    rows: "$.*"
    time: {from: received}
    columns:
      - {name: circuit, from: "{circuit}"}
      - {name: message, from: "{message}"}
      - {name: field, from: "key(@)"}
      - {name: value, from: "@.value", type: DOUBLE}
