# Loriot
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM loriot' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "loriot/{application}"
    format: json
    stream: loriot
    time: {from: "$.ts"}
    columns:
      - {name: eui, from: "$.EUI"}
      - {name: data, from: "$.data"}
      - {name: frequency, from: "$.freq", type: BIGINT}
