name: MAVLink
match: '"(GLOBAL_POSITION_INT|SYS_STATUS)"'
values:
  - {field: 'lat|lon', unit: °, divide: 10000000}
  - {field: '(relative_)?alt', unit: m, divide: 1000}
  - {field: 'v[xyz]', unit: m/s, divide: 100}
  - {field: hdg, unit: °, divide: 100}
  - {field: load, unit: '%', divide: 10}
  - {field: voltage_battery, unit: V, divide: 1000}
  - {field: current_battery, unit: A, divide: 100}
examples:
  - message: 'mavlink/1/SYS_STATUS {"mavpackettype":"SYS_STATUS","load":373,"current_battery":160#}'
    row: {current_battery: '16.05'}
