# ThingsBoard gateway, arrays under the name of a device
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM tb' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "v1/gateway/telemetry"
    format: json
    stream: tb
    rows: "$.*"
    time: {from: "@.ts"}
    columns:
      - {name: device, from: "key(@)"}
      - {name: celsius, from: "@.values.temperature", type: DOUBLE}
