name: Digitraffic ships
match: '^vessels-v2/\d+/(location|metadata) '
values:
  - {field: heading, no_value: 511}
  - {field: rot, no_value: -128}
  - {field: cog, unit: °, no_value: 360}
  - {field: sog, unit: kn, no_value: 102.3}
  - {field: draught, unit: m, divide: 10}
examples:
  - message: 'vessels-v2/276829410/metadata {"name":"ALFA","draught":5#}'
    row: {draught: '5.5'}
