# United Manufacturing Hub, state of a machine
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM umh' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "ia/{customer}/{location}/{asset}/state"
    format: json
    stream: umh
    time: {from: "$.timestamp_ms"}
    columns:
      - {name: asset, from: "{location}/{asset}"}
      - {name: state, from: "$.state", type: BIGINT}
