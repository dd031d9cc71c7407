# Victron, numbers only
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM battery' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "N/{site}/battery/{instance}/Soc"
    format: json
    stream: battery
    time: {from: received}
    columns:
      - {name: site, from: "{site}"}
      - {name: soc, from: "$.value", type: DOUBLE}
