name: OpenEVSE
match: '^openevse[^/]*/(amp|temp\d?) '
values:
  - {field: amp, unit: A, divide: 1000}
  - {field: 'temp\d?', unit: °C, divide: 10}
examples:
  - message: 'openevse-a870/amp 1587#'
    row: {amp: '15.875'}
