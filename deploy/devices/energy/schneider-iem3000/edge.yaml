# Schneider iEM3000 through wmbusmeters
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM iem' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "wmbusmeters/{name}"
    format: json
    stream: iem
    time: {from: "$.timestamp"}
    columns:
      - {name: name, from: "$.name"}
      - {name: kw, from: "$.active_consumption_kw", type: DOUBLE}
      - {name: kwh, from: "$.total_energy_consumption_kwh", type: DOUBLE}
      - {name: volts, from: "$.voltage_average_ln_v", type: DOUBLE}
