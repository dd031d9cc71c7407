# Shelly generation 1, relay and overpower
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM relay' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "shellies/{device}/relay/{relay}"
    format: text
    stream: relay
    columns:
      - {name: device, from: "{device}"}
      - {name: relay, from: "{relay}"}
      - {name: state, from: "$"}
