# Weintek panel
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM weintek' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "iot-2/evt/topic1/fmt/json"
    format: json
    stream: weintek
    time: {from: "$.ts", zone: UTC}
    columns:
      - {name: celsius, from: "$.d['oil temperature'][0]", type: DOUBLE}
      - {name: alarm, from: "$.d.alarm[0]", type: BOOLEAN}
