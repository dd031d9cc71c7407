# Shelly generation 2, events of buttons
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM button' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "{device}/events/rpc"
    format: json
    stream: button
    rows: "$.params.events"
    time: {from: "@.ts"}
    columns:
      - {name: device, from: "{device}"}
      - {name: button, from: "@.component"}
      - {name: event, from: "@.event", required: true}
