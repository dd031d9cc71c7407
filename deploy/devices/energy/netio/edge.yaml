# NETIO sockets
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM netio' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "netio/{device}/state"
    format: json
    stream: netio
    rows: "$.Outputs"
    time: {from: "$.Agent.Time"}
    columns:
      - {name: device, from: "$.Agent.DeviceName"}
      - {name: socket, from: "@.Name"}
      - {name: on, from: "@.State", type: BOOLEAN}
      - {name: load, from: "@.Load", type: DOUBLE}
