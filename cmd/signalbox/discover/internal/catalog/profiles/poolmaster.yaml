name: PoolMaster
match: '"Tmp" ?: ?-?\d+,.*"PSI" ?: ?\d+,'
values:
  - {field: TE, name: air_temperature, unit: °C, divide: 100}
  - {field: Tmp, name: water_temperature, unit: °C, divide: 100}
  - {field: 'pH|PSI', divide: 100}
  - {field: Orp, unit: mV}
examples:
  - message: 'Home/Pool/Meas1 {"TE":318,"Tmp":74#,"pH":729,"PSI":55,"Orp":701}'
    row: {water_temperature: '7.45'}
