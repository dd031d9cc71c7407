# AWS IoT, documents of a shadow
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM shadow' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "$aws/things/{thing}/shadow/update/documents"
    format: json
    stream: shadow
    time: {from: "$.timestamp"}
    columns:
      - {name: thing, from: "{thing}"}
      - {name: celsius, from: "$.current.state.reported.temperature", type: DOUBLE}
      - {name: version, from: "$.current.version", type: BIGINT}
