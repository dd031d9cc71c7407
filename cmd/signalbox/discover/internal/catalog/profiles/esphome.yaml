name: ESPHome
priority: 1
topics:
  - pattern: '{node}/sensor|binary_sensor|text_sensor|switch|number|light/+/state'
  - pattern: '{node}/climate/+/+/state'
  - pattern: 'esphome/discover/#'
    skip: 'device metadata, not readings'
  - pattern: '{device}/debug'
    skip: device log output
examples:
  - message: greenhouse/sensor/soil_moisture/state 38.7
    row: {node: greenhouse, soil_moisture: '38.7'}
