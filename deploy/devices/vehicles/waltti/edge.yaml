# Waltti, passengers of a vehicle
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM apc' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "apc-from-vehicle/v1/fi/waltti/{vendor}/{system}"
    format: json
    stream: apc
    time: {from: "$.APC.tst"}
    columns:
      - {name: system, from: "{system}"}
      - {name: quality, from: "$.APC.vehiclecounts.countquality"}
      - {name: passengers_in, from: "sum($.APC.vehiclecounts.doorcounts[*].count[*].in)", type: BIGINT, required: true}
      - {name: passengers_out, from: "sum($.APC.vehiclecounts.doorcounts[*].count[*].out)", type: BIGINT, required: true}
      - {name: message_id, from: "$.APC.messageId"}
