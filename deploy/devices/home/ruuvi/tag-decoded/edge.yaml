# Ruuvi tag, decoded
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM ruuvi' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "ruuvitag/{tag}"
    format: json
    stream: ruuvi
    time: {from: received}
    columns:
      - {name: tag, from: "{tag}"}
      - {name: celsius, from: "$.temperature", type: DOUBLE}
      - {name: hpa, from: "$.pressure", type: DOUBLE}
