# Tasmota, two relays with a meter each
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM power' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "tele/{device}/SENSOR"
    format: json
    stream: power
    rows: "$.ENERGY.Power"
    time: {from: "$.Time", zone: Europe/Berlin}
    columns:
      - {name: device, from: "{device}"}
      - {name: channel, from: "index(@)", type: BIGINT}
      - {name: watts, from: "@", type: DOUBLE}
      - {name: amps, from: "$.ENERGY.Current[@]", type: DOUBLE}
