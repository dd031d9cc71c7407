# Theengs, several sensors in an object
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM theengs' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "home/TheengsGateway/summary"
    format: json
    stream: theengs
    rows: "$.devices.*"
    time: {from: "@.seen"}
    columns:
      - {name: mac, from: "key(@)"}
      - {name: celsius, from: "@.tempc", type: DOUBLE, required: true}
