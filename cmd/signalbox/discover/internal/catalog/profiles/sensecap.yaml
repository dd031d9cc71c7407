name: SenseCAP
match: '"measurementId" ?: ?"?4\d{3}'
values:
  - field: measurementId
    codes: {4097: air temperature, 4098: air humidity, 4099: light, 4100: co2, 4101: pressure, 4102: soil temperature, 4103: soil moisture,
      4104: wind direction, 4105: wind speed, 4106: ph, 4108: conductivity, 4113: rain per hour, 4190: uv index, 4197: longitude, 4198: latitude}
examples:
  - message: 'lora/s2101/up {"messages":[{"measurementId":4098,"measurementValue":7#},{"measurementId":4097,"measurementValue":9.#}]}'
    row: {air_temperature: '9.5'}
