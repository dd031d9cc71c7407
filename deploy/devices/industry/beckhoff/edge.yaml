# Beckhoff IoT communicator
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM beckhoff' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "TcIotCommunicator/{device}/TcIotCommunicator/Json/Tx/Data"
    format: json
    stream: beckhoff
    time: {from: "$.Timestamp", zone: UTC}
    columns:
      - {name: grp, from: "$.GroupName"}
      - {name: position, from: "$.Values.fPosition", type: DOUBLE}
      - {name: error, from: "$.Values.bError", type: BOOLEAN}
