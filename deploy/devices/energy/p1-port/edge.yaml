# P1 port, times as the meter writes them
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM p1' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "p1/{meter}"
    format: json
    stream: p1
    time: {from: "$.timestamp", zone: Europe/Amsterdam}
    columns:
      - {name: meter, from: "{meter}"}
      - {name: kwh, from: "$.energy_delivered_tariff1", type: DOUBLE, unit: "*kWh"}
      - {name: gas, from: "$.gas_delivered", type: DOUBLE, unit: "*m3"}
      - {name: gas_time, from: "$.gas_timestamp", type: TIMESTAMP}
