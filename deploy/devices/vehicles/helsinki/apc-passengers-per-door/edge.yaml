# Helsinki APC, passengers per door
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM door' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "/hfp/v2/journey/ongoing/apc/bus/{operator}/{vehicle}"
    format: json
    stream: door
    rows: "$.APC.vehiclecounts.doorcounts[*].count"
    time: {from: "$.APC.tst"}
    columns:
      - {name: vehicle, from: "{operator}/{vehicle}"}
      - {name: door, from: "@^.door"}
      - {name: class, from: "@.class"}
      - {name: boarded, from: "@.in", type: BIGINT}
      - {name: left, from: "@.out", type: BIGINT}
