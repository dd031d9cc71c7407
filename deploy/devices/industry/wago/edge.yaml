# WAGO, tags
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM wago' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "wago/{controller}/data"
    format: json
    stream: wago
    rows: "$.TagData[*].Values.*"
    time: {from: "@^^.Time"}
    columns:
      - {name: collection, from: "$.CollectionId", type: BIGINT}
      - {name: tag, from: "key(@)"}
      - {name: value, from: "@", type: DOUBLE}
