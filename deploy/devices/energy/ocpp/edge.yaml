# OCPP gateway, sampled values
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM ocpp' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "ocpp/{charger}/MeterValues"
    format: json
    stream: ocpp
    rows: "$.meterValue[*].sampledValue"
    time: {from: "@^.timestamp"}
    columns:
      - {name: charger, from: "{charger}"}
      - {name: measurand, from: "@.measurand"}
      - {name: phase, from: "@.phase"}
      - {name: value, from: "@.value", type: DOUBLE}
      - {name: unit, from: "@.unit"}
