name: Z-Wave meter
match: '/(50|meter)/\w+/value/6\d{4} '
values:
  - {field: '65537', name: energy, unit: kWh}
  - {field: '66049', name: power, unit: W}
  - {field: '66561', name: voltage, unit: V}
  - {field: '66817', name: amps, unit: A}
examples:
  - message: 'zwave/7/50/0/value/66049 {"time":NOW,"value":45.#}'
    row: {power: '45.5'}
