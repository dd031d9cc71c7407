# zigbee2mqtt, radiator with nested schedule
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM radiator' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "zigbee2mqtt/{floor}/{room}"
    format: json
    stream: radiator
    time: {from: received}
    columns:
      - {name: room, from: "{floor}/{room}"}
      - {name: target, from: "$.occupied_heating_setpoint", type: DOUBLE}
      - {name: now, from: "$.local_temperature", type: DOUBLE}
      - {name: valve, from: "$.pi_heating_demand", type: BIGINT}
      - {name: mode, from: "$.system_mode"}
