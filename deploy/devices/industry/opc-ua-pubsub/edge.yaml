# OPC UA PubSub
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM opcua' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "opcua/json/data/{publisher}"
    format: json
    stream: opcua
    rows: "$.Messages[*].Payload.*"
    time: {from: "@^^.Timestamp"}
    columns:
      - {name: writer, from: "@^^.DataSetWriterId"}
      - {name: node, from: "key(@)"}
      - {name: value, from: "@.Value", type: DOUBLE}
