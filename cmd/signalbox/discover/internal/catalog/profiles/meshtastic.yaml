name: Meshtastic
topics:
  - pattern: 'msh/{region}/2/json/{channel}/{gateway}'
    key: '$.from'
examples:
  - message: 'msh/EU_868/2/json/LongFast/!7efeee00 {"from":2130636288,"type":"telemetry","payload":{"temperature":21.5}}'
    row: {temperature: '21.5'}
