name: KEBA
match: '"E pres" ?: ?\d+,'
values:
  - {field: 'U\d', unit: V}
  - {field: 'I\d', unit: A, divide: 1000}
  - {field: P, name: power, unit: W, divide: 1000}
  - {field: PF, unit: '%', divide: 10}
  - {field: 'E (pres|total)', unit: kWh, divide: 10000}
examples:
  - message: 'keba/report3 {"ID":"3","PF":997,"E pres":61403,"E total":4812020#}'
    row: {e_total: '4812.0205'}
