# Siemens LOGO!
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM logo' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "logo/{plc}"
    format: json
    stream: logo
    time: {from: "$.state.reported.$logotime"}
    columns:
      - {name: plc, from: "{plc}"}
      - {name: running, from: "$.state.reported.running.value[0]", type: BIGINT}
      - {name: level, from: "$.state.reported.level.value[0]", type: BIGINT}
