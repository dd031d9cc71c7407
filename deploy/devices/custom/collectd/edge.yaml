# collectd, load of a computer
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM computer' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "collectd/{host}/load/load"
    format: csv
    separator: ":"
    stream: computer
    time: {from: "$[0]"}
    columns:
      - {name: host, from: "{host}"}
      - {name: load_1, from: "$[1]", type: DOUBLE}
      - {name: load_5, from: "$[2]", type: DOUBLE}
      - {name: load_15, from: "$[3]", type: DOUBLE}
