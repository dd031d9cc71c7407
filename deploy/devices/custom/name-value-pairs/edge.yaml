# Names and values in a line
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM arduino' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "arduino/{board}"
    format: pairs
    separator: ","
    stream: arduino
    columns:
      - {name: board, from: "{board}"}
      - {name: celsius, from: "$.temp", type: DOUBLE}
      - {name: humidity, from: "$.hum", type: DOUBLE}
