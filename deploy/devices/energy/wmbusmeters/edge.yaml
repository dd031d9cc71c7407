# wmbusmeters, water
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM water' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "wmbusmeters/{name}"
    format: json
    stream: water
    time: {from: "$.timestamp"}
    columns:
      - {name: name, from: "{name}"}
      - {name: m3, from: "$.total_m3", type: DOUBLE}
      - {name: status, from: "$.current_status"}
