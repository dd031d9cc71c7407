name: Smappee
match: '^servicelocation/\S+/realtime .*"channelPowers"'
values:
  - {field: current, unit: A, divide: 10}
  - {field: '(total)?([Ii]m|[Ee]x)portEnergy', unit: Wh, divide: 3600}
  - {field: 'power|totalPower', unit: W}
examples:
  - message: 'servicelocation/5b1e/realtime {"totalPower":34#,"channelPowers":[{"ctInput":0,"power":34#,"current":1#}]}'
    row: {current_value: '1.5'}
