name: Tinkerforge air quality
match: '^tinkerforge/\w+/air_quality_bricklet/'
values:
  - {field: temperature, unit: °C, divide: 100}
  - {field: humidity, unit: '%', divide: 100}
  - {field: air_pressure, unit: hPa, divide: 100}
examples:
  - message: 'tinkerforge/callback/air_quality_bricklet/Jv4/all_values {"temperature":2256,"air_pressure":10084#}'
    row: {air_pressure: '1008.45'}
