name: EMS-ESP thermostat
match: '/thermostat_data .*"date[Tt]ime" ?:'
time: received
examples:
  - message: 'ems-esp/thermostat_data {"datetime":OLD,"currtemp":21.#}'
    row: {time: '2026-03-17T06:05:05.000000Z'}
