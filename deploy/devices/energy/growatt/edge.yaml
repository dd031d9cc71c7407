# Growatt through grott
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM growatt' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "energy/growatt"
    format: json
    stream: growatt
    time: {from: "$.time", zone: Europe/Amsterdam}
    columns:
      - {name: inverter, from: "$.device"}
      - {name: buffered, from: "$.buffered"}
      - {name: pv, from: "$.values.pvpowerin", type: BIGINT}
      - {name: status, from: "$.values.pvstatus", type: BIGINT}
