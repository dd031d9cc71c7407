# Ecowitt, list of values with units
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM ecowitt_list' |
#     signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "ecowitt/{station}/livedata"
    format: json
    stream: ecowitt_list
    time: {from: received}
    columns:
      - {name: station, from: "{station}"}
      - {name: celsius, from: "$.common_list[?@.id=='0x02'].val", type: DOUBLE}
      - {name: humidity, from: "$.common_list[?@.id=='0x07'].val", type: DOUBLE, unit: "%"}
      - {name: wind, from: "$.common_list[?@.id=='0x0B'].val", type: DOUBLE, unit: m/s}
