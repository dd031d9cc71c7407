# AirGradient
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM airgradient' |
#     signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "airgradient/readings/{serial}"
    format: json
    stream: airgradient
    time: {from: received}
    columns:
      - {name: serial, from: "{serial}"}
      - {name: co2, from: "$.rco2", type: BIGINT}
      - {name: pm25, from: "$.pm02", type: DOUBLE}
      - {name: celsius, from: "$.atmp", type: DOUBLE}
