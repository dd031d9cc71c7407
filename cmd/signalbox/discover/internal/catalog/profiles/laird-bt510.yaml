name: Laird BT510
match: '"tempCc" ?:'
values:
  - {field: tempCc, name: temperature, unit: °C, divide: 100}
examples:
  - message: 'ble/c7388dda7270 {"rssi":-72,"tempCc":47#}'
    row: {temperature: '4.75'}
