name: Valetudo
topics:
  - pattern: 'valetudo/{robot}'
examples:
  - message: valetudo/Hilda/BatteryStateAttribute/level 74
    row: {battery_state_attribute_level: '74', robot: Hilda}
