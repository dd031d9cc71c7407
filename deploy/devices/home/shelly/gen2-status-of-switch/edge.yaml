# Shelly generation 2, status of a switch
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM switch' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "{device}/status/{component}"
    format: json
    stream: switch
    time: {from: received}   # minute_ts is the beginning of the last minute
    columns:
      - {name: device, from: "{device}"}
      - {name: component, from: "{component}"}
      - {name: on, from: "$.output", type: BOOLEAN}
      - {name: watts, from: "$.apower", type: DOUBLE}
      - {name: wh, from: "$.aenergy.total", type: DOUBLE}
