name: Teltonika tracker
match: '"reported" ?:.*"latlng" ?:.*"(sp|ang)" ?:'
values:
  - {field: sp, name: speed, unit: km/h}
  - {field: ang, name: heading, unit: °}
  - {field: '16', name: odometer, unit: m}
  - {field: '21', name: gsm_signal}
  - {field: '66', name: supply_voltage, unit: V, divide: 1000}
  - {field: '67', name: battery_voltage, unit: V, divide: 1000}
  - {field: '181', name: pdop, divide: 10}
  - {field: '182', name: hdop, divide: 10}
  - {field: '239', name: ignition}
  - {field: '240', name: moving}
examples:
  - message: 'fleet/864275046133772/data {"state":{"reported":{"latlng":"52.537618,13.348158","sp":47,"66":1419#}}}'
    row: {supply_voltage: '14.195'}
