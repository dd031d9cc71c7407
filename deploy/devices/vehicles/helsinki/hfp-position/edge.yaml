# Helsinki HFP, position
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM hfp' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "/hfp/v2/journey/ongoing/{event}/{mode}/{operator}/{vehicle}/#"
    format: json
    stream: hfp
    time: {from: "$.*.tst", else: reject}
    columns:
      - {name: vehicle, from: "{operator}/{vehicle}"}
      - {name: event, from: "key($.*)"}
      - {name: route, from: "$.*.route"}
      - {name: speed, from: "$.*.spd", type: DOUBLE}
      - {name: doors, from: "$.*.drst", type: BIGINT}
      - {name: delay, from: "$.*.dl", type: BIGINT}
