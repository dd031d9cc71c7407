# Seconds and nanoseconds, as Protobuf has them
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM proto' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "proto/{device}"
    format: json
    stream: proto
    time: {from: "$.ts.seconds", plus: "$.ts.nanos", unit: ns}
    columns: [{name: level, from: "$.level", type: DOUBLE}]
