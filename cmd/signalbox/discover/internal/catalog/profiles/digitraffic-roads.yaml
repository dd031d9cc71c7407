name: Digitraffic roads
match: '^tms-v2/\d+/\d+ '
values:
  - {field: '5116', name: vehicles_per_hour_1, unit: 1/h}
  - {field: '5119', name: vehicles_per_hour_2, unit: 1/h}
  - {field: '5122', name: speed_1, unit: km/h}
  - {field: '5125', name: speed_2, unit: km/h}
examples:
  - message: 'tms-v2/23226/5122 {"value":9#,"time":NOW}'
    row: {speed_1: '95'}
