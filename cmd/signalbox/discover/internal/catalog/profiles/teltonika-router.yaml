name: Teltonika router
match: '^router/\d{10}/temperature '
values:
  - {field: temperature, unit: °C, divide: 10}
examples:
  - message: 'router/1120377814/temperature 45#'
    row: {temperature: '45.5'}
