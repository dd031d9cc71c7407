name: ESPHome
priority: 1
topics:
  - pattern: '{node}/sensor|binary_sensor|text_sensor|switch|number|light/+/state'
  - pattern: '{node}/climate/+/+/state'
  - pattern: 'esphome/discover/#'
    skip: 'describes devices; it has no readings'
  - pattern: '{device}/debug'
    skip: writes its log
examples:
  - message: greenhouse/sensor/soil_moisture/state 38.7
    row: {node: greenhouse, soil_moisture: '38.7'}
