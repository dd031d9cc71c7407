# Ruter, passengers at a door
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM apc' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "{authority}/{operator}/{vehicle}/adt/v4/sensors/apc/{sensor}"
    format: json
    stream: apc
    time: {from: "$.eventTimestamp"}
    columns:
      - {name: vehicle, from: "{operator}/{vehicle}"}
      - {name: door, from: "$.doorRef"}
      - {name: passengers_in, from: "$.boardingCount", type: BIGINT, required: true}
      - {name: passengers_out, from: "$.alightingCount", type: BIGINT, required: true}
