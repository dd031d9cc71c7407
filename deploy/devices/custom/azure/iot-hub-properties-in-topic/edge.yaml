# Azure IoT Hub, properties in the topic
#
# IoT Hub does not let a client subscribe to other devices. This mapping is for devices that publish to your own
# broker, with IoT Hub's topic names.
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM hub' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "devices/{device}/messages/events/#"
    format: json
    stream: hub
    time: {from: received}
    columns:
      - {name: device, from: "{device}"}
      - {name: properties, from: "{#}"}
      - {name: celsius, from: "$.temperature", type: DOUBLE}
