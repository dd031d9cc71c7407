# DSMR reader, a telegram
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM telegram' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "dsmr/json"
    format: json
    stream: telegram
    time: {from: "$.timestamp"}
    columns:
      - {name: kwh, from: "$.electricity_delivered_1", type: DOUBLE}
      - {name: kw, from: "$.electricity_currently_delivered", type: DOUBLE}
      - {name: gas, from: "$.extra_device_delivered", type: DOUBLE}
