# rtl_433, climate and tyres in one topic
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM climate' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "rtl_433/{receiver}/events"
    format: json
    stream: climate
    time: {from: "$.time", zone: Europe/Helsinki}
    columns:
      - {name: sensor, from: "$.id"}
      - {name: celsius, from: "$.temperature_C", type: DOUBLE, required: true}
      - {name: humidity, from: "$.humidity", type: DOUBLE}
  - topic: "rtl_433/{receiver}/events"
    format: json
    stream: tyre
    time: {from: "$.time", zone: Europe/Helsinki}
    columns:
      - {name: id, from: "$.id"}
      - {name: kpa, from: "$.pressure_kPa", type: DOUBLE, required: true}
