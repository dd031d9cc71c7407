name: zigbee2mqtt
priority: 2
topics:
  - pattern: zigbee2mqtt/bridge/state
    name: zigbee2mqtt bridge
  - pattern: 'zigbee2mqtt/bridge/#'
    skip: 'device metadata, not readings'
  - pattern: 'zigbee2mqtt/{device}/set'
    skip: commands to devices
  - pattern: 'zigbee2mqtt/{device}/get'
    skip: commands to devices
  - pattern: 'zigbee2mqtt/{place}/{device}/set'
    skip: commands to devices
  - pattern: 'zigbee2mqtt/{place}/{device}/get'
    skip: commands to devices
  - pattern: 'zigbee2mqtt/{place}/{device}/availability'
  - pattern: 'zigbee2mqtt/{device}'
    state_field: linkquality
    mixed_devices: true
examples:
  - message: 'zigbee2mqtt/cellar {"battery":97,"humidity":61.2,"last_seen":"2026-01-01T08:00:08+02:00","linkquality":87,"temperature":11.4}'
    row: {device: cellar, temperature: '11.4'}
