name: SenseCAP cloud
match: '^/device_sensor_data/\S+/4\d{3} '
values:
  - {field: '4097', name: temperature, unit: °C}
  - {field: '4098', name: humidity, unit: '%'}
  - {field: '4099', name: light, unit: lx}
  - {field: '4100', name: co2, unit: ppm}
  - {field: '4101', name: pressure, unit: Pa}
  - {field: '4102', name: soil_temperature, unit: °C}
  - {field: '4103', name: soil_moisture, unit: '%'}
  - {field: '4104', name: wind_direction, unit: °}
  - {field: '4105', name: wind_speed, unit: m/s}
examples:
  - message: '/device_sensor_data/4318/2CF7F1C023610921/1/vs/4100 {"value":73#,"timestamp":NOW}'
    row: {co2: '735'}
