name: AIS
match: '"mmsi" ?:'
values:
  - {field: heading, no_value: 511}
  - {field: 'turn|rot', no_value: -128}
examples:
  - message: 'ais/data {"mmsi":211508940,"speed":7.#,"heading":511}'
    row: {heading: ''}
