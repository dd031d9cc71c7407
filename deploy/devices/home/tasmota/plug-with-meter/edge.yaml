# Tasmota, plug with a meter
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM power' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "tele/{device}/SENSOR"
    format: json
    stream: power
    time: {from: "$.Time", zone: Europe/Helsinki}
    columns:
      - {name: device, from: "{device}"}
      - {name: watts, from: "$.ENERGY.Power", type: DOUBLE}
      - {name: kwh, from: "$.ENERGY.Total", type: DOUBLE}
