# Logger that sends a file with its header
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM file' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "upload/{logger}"
    format: csv
    stream: file
    time: {from: "$.Date", plus: "$.Time", zone: UTC}
    columns:
      - {name: channel1, from: "$.CH1", type: DOUBLE}
      - {name: note, from: "$.Remark"}
