# WeatherFlow Tempest, values by place
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM tempest' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "weatherflow/{station}/obs_st"
    format: json
    stream: tempest
    rows: "$.obs"
    time: {from: "@[0]"}
    columns:
      - {name: station, from: "$.serial_number"}
      - {name: wind, from: "@[2]", type: DOUBLE}
      - {name: hpa, from: "@[6]", type: DOUBLE}
      - {name: celsius, from: "@[7]", type: DOUBLE}
