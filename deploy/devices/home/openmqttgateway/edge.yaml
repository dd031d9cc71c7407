# OpenMQTTGateway, Bluetooth thermometer
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM ble' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "home/{gateway}/BTtoMQTT/{mac}"
    format: json
    stream: ble
    time: {from: received}
    columns:
      - {name: mac, from: "$.id"}
      - {name: model, from: "$.model"}
      - {name: celsius, from: "$.tempc", type: DOUBLE}
      - {name: humidity, from: "$.hum", type: DOUBLE}
      - {name: battery, from: "$.batt", type: BIGINT}
      - {name: rssi, from: "$.rssi", type: BIGINT}
