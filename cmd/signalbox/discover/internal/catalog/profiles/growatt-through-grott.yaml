name: Growatt through grott
match: '"buffered" ?:.*"pvpowerin" ?: ?\d+[,}]'
values:
  - {field: 'pv(\d|grid)voltage\d?', unit: V, divide: 10}
  - {field: 'pv(\d|grid)current\d?', unit: A, divide: 10}
  - {field: 'pv(\dwatt|power(in|out)|gridpower\d?)', unit: W, divide: 10}
  - {field: '(pvenergy|epv\d?)(today|total)', unit: kWh, divide: 10}
  - {field: 'pv(ipm)?temperature', unit: °C, divide: 10}
  - {field: pvfrequentie, unit: Hz, divide: 100}
  - {field: totworktime, unit: h, divide: 7200}
examples:
  - message: 'energy/growatt {"device":"Q1","buffered":"no","values":{"pvpowerin":977#,"pv1current":1#}}'
    row: {pv1current: '1.5'}
