name: JT/T 808 terminal
match: '"alarm_?[Ss]ign" ?:.*"latitude" ?: ?\d{5,}[,}]'
values:
  - {field: 'latitude|longitude', unit: °, divide: 1000000}
  - {field: speed, unit: km/h, divide: 10}
  - {field: 'elevation|altitude', unit: m}
  - {field: direction, unit: °}
examples:
  - message: 'fleet/013800000001/up {"alarmSign":0,"latitude":5233858#,"longitude":977847#,"speed":61#,"direction":23}'
    row: {speed: '61.5'}
