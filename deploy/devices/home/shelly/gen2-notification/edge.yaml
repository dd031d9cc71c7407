# Shelly generation 2, notification
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM em' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "{device}/events/rpc"
    format: json
    stream: em
    time: {from: "$.params.ts"}
    columns:
      - {name: device, from: "$.src"}
      - {name: a, from: "$.params.em:0.a_act_power", type: DOUBLE}
      - {name: b, from: "$.params.em:0.b_act_power", type: DOUBLE}
      - {name: c, from: "$.params.em:0.c_act_power", type: DOUBLE}
