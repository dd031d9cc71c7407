name: Domoticz thermometer
match: '^domoticz/in .*"svalue" ?: ?"-?[\d.]+;[\d.]+;[0-3](;[\d.]+;\d)?"'
match_all: true
values:
  - {field: svalue, positions: 'temperature °C, humidity %, comfort_code, pressure hPa, forecast_code'}
examples:
  - message: 'domoticz/in {"idx":42,"nvalue":0,"svalue":"7.2;78.#;3"}'
    row: {humidity: '78.5'}
