name: TeslaMate
topics:
  - pattern: 'teslamate/cars/{car}'
examples:
  - message: teslamate/cars/1/usable_battery_level 71
    row: {car: '1', usable_battery_level: '71'}
