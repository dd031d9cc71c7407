# Teltonika router, Modbus to server
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM modbus' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "rut/{router}/modbus"
    format: json
    stream: modbus
    time: {from: "$.ts"}
    columns:
      - {name: name, from: "$.name"}
      - {name: address, from: "$.full_addr"}
      - {name: value, from: "$.data[0]", type: DOUBLE}
