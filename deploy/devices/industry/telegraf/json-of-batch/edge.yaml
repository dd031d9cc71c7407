# Telegraf, JSON of a batch
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM cpu' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "telegraf/{host}"
    format: json
    stream: cpu
    rows: "$.metrics[?@.name=='cpu']"
    time: {from: "@.timestamp"}
    columns:
      - {name: host, from: "@.tags.host"}
      - {name: idle, from: "@.fields.usage_idle", type: DOUBLE}
