name: Dyson
match: '"ENVIRONMENTAL-CURRENT-SENSOR-DATA"'
values:
  - {field: tact, name: temperature, unit: °C, divide: 10, plus: -273.15}
  - {field: hact, name: humidity, unit: '%'}
examples:
  - message: '438/K7M/status/current {"msg":"ENVIRONMENTAL-CURRENT-SENSOR-DATA","data":{"tact":"294#","hact":"0045"}}'
    row: {temperature: '21.35'}
