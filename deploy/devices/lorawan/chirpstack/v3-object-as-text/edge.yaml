# ChirpStack 3, object as text
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM lora' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "application/{application}/device/{eui}/event/up"
    format: json
    stream: lora
    time: {from: "$.rxInfo[0].time"}
    columns:
      - {name: device, from: "$.deviceName"}
      - {name: celsius, from: "$.objectJSON.TempC_SHT", type: DOUBLE}
      - {name: battery, from: "$.objectJSON.BatV", type: DOUBLE}
