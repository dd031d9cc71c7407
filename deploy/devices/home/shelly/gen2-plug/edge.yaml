# Shelly generation 2, plug
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM power' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "{device}/events/rpc"
    format: json
    stream: power
    time: {from: "$.params.ts"}
    columns:
      - {name: device, from: "{device}"}
      - {name: watts, from: "$.params.switch:0.apower", type: DOUBLE}
      - {name: amps, from: "$.params.switch:0.current", type: DOUBLE}
      - {name: on, from: "$.params.switch:0.output", type: BOOLEAN}
