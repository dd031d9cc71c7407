# Kerlink, uplink
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM kerlink' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "kerlink/{cluster}/dataUp"
    format: json
    stream: kerlink
    time: {from: "$.recvTime"}
    columns:
      - {name: eui, from: "$.endDevice.devEui"}
      - {name: payload, from: "$.payload"}
      - {name: rssi, from: "max($.gwInfo[*].rssi)", type: BIGINT}
