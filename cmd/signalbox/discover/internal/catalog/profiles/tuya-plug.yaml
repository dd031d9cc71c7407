name: Tuya plug
match: '"cur_voltage" ?: ?(\{"value" ?: ?)?(1[0-3]|2[0-5])\d\d[,}]'
match_all: true
values:
  - {field: cur_voltage, unit: V, divide: 10}
  - {field: cur_current, unit: A, divide: 1000}
  - {field: cur_power, unit: W, divide: 10}
examples:
  - message: 'tylink/a7/report {"data":{"cur_voltage":229#,"cur_current":321#,"cur_power":685#}}'
    row: {cur_current: '3.215'}
