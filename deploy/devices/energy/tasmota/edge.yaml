# Tasmota, reading head of an SML meter
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM sml' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "tele/{device}/SENSOR"
    format: json
    stream: sml
    time: {from: "$.Time", zone: Europe/Berlin}
    columns:
      - {name: device, from: "{device}"}
      - {name: total_in, from: "$.*.Total_in", type: DOUBLE, required: true}
      - {name: watts, from: "$.*.Power_cur", type: DOUBLE}
      - {name: meter, from: "key($[?@.Total_in])"}
