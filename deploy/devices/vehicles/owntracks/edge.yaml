# OwnTracks
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM phone' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "owntracks/{user}/{device}"
    format: json
    stream: phone
    where: "@._type=='location'"
    time: {from: "$.tst"}
    columns:
      - {name: user, from: "{user}/{device}"}
      - {name: lat, from: "$.lat", type: DOUBLE}
      - {name: lon, from: "$.lon", type: DOUBLE}
      - {name: battery, from: "$.batt", type: BIGINT}
