# Helium console
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM helium' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "helium/{device}/rx"
    format: json
    stream: helium
    time: {from: "$.reported_at"}
    columns:
      - {name: device, from: "$.name"}
      - {name: celsius, from: "$.decoded.payload.temp", type: DOUBLE}
