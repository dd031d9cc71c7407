# Shelly generation 1, one value a topic
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM shelly' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "shellies/{device}/relay/{relay}/power"
    format: text
    stream: shelly
    columns:
      - {name: device, from: "{device}"}
      - {name: relay, from: "{relay}", type: BIGINT}
      - {name: watts, from: "$", type: DOUBLE}
