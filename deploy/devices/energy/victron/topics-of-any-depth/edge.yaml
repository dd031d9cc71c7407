# Victron, topics of any depth
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM victron' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "N/{site}/{service}/{instance}/#"
    format: json
    stream: victron
    time: {from: received}
    columns:
      - {name: site, from: "{site}"}
      - {name: service, from: "{service}/{instance}"}
      - {name: path, from: "{#}"}
      - {name: value, from: "$.value"}
