name: Nilan
match: '(^|/)ventilation/(speed|inputairtemp)/\w+ \d+$'
values:
  - {field: '(Inlet|Exhaust)Speed|EffPct', unit: '%', divide: 100}
examples:
  - message: 'ventilation/speed/InletSpeed 420#'
    row: {inlet_speed: '42.05'}
