# weewx, numbers as text
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM weewx' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "weather/loop"
    format: json
    stream: weewx
    time: {from: "$.dateTime"}
    columns:
      - {name: celsius, from: "$.outTemp_C", type: DOUBLE}
      - {name: wind, from: "$.windSpeed_mps", type: DOUBLE}
      - {name: direction, from: "$.windDir", type: DOUBLE}
