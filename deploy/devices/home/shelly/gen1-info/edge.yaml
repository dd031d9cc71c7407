# Shelly generation 1, info
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM info' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "shellies/{device}/info"
    format: json
    stream: info
    time: {from: "$.unixtime"}
    columns:
      - {name: device, from: "{device}"}
      - {name: ip, from: "$.wifi_sta.ip"}
      - {name: update, from: "$.has_update", type: BOOLEAN}
      - {name: celsius, from: "$.tmp.tC", type: DOUBLE}
      - {name: watts, from: "sum($.meters[*].power)", type: DOUBLE}
