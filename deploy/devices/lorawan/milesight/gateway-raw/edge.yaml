# Milesight gateway, raw
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM milesight_raw' |
#     signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "uplink/{site}"
    format: json
    stream: milesight_raw
    columns:
      - {name: device, from: "$.deviceName"}
      - {name: counter, from: "$.fCnt", type: BIGINT}
      - {name: data, from: "$.data"}
      - {name: snr, from: "$.rxInfo[0].loRaSNR", type: DOUBLE}
