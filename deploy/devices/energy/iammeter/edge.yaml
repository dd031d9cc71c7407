# IAMMETER, phases as arrays
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM iammeter' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "device/{meter}/realtime"
    format: json
    stream: iammeter
    rows: "$.Datas"
    time: {from: received}
    columns:
      - {name: meter, from: "{meter}"}
      - {name: phase, from: "index(@)", type: BIGINT}
      - {name: volts, from: "@[0]", type: DOUBLE}
      - {name: watts, from: "@[2]", type: DOUBLE}
