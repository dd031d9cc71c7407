# Teltonika FMB, AWS shadow
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM fmb' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "{imei}/data"
    format: json
    stream: fmb
    time: {from: "$.state.reported.ts"}
    columns:
      - {name: imei, from: "{imei}"}
      - {name: latlng, from: "$.state.reported.latlng"}
      - {name: speed, from: "$.state.reported.sp", type: BIGINT}
      - {name: ignition, from: "$.state.reported.239", type: BOOLEAN}
      - {name: millivolts, from: "$.state.reported.66", type: BIGINT}
