# EMS-ESP, boiler
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM boiler' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "ems-esp/boiler_data"
    format: json
    stream: boiler
    time: {from: received}
    columns:
      - {name: flow, from: "$.curflowtemp", type: DOUBLE}
      - {name: burner, from: "$.burngas", type: BOOLEAN}
      - {name: starts, from: "$.burnstarts", type: BIGINT}
