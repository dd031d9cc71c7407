# Ruuvi gateway, raw advertisement
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM ruuvi_raw' |
#     signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "ruuvi/{gateway}/{mac}"
    format: json
    stream: ruuvi_raw
    time: {from: "$.ts"}
    columns:
      - {name: mac, from: "{mac}"}
      - {name: rssi, from: "$.rssi", type: BIGINT}
      - {name: celsius, from: "hex(part($.data, '*FF990405{}'), 0, int16)", type: DOUBLE, divide: 200}
      - {name: humidity, from: "hex(part($.data, '*FF990405{}'), 2, uint16)", type: DOUBLE, divide: 400}
      - {name: hpa, from: "hex(part($.data, '*FF990405{}'), 4, uint16)", type: DOUBLE, divide: 100, plus: 500}
