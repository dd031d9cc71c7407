name: Vaillant through ebusd
match: '^ebusd/(bai|hmu)/Status01 [^{]'
values:
  - {field: Status01, positions: 'flow_temperature °C, return_temperature °C, outside_temperature °C, hot_water_temperature °C, storage_temperature °C, pump_state'}
examples:
  - message: 'ebusd/bai/Status01 44.5;37.#;2.250;36.0;48.5;on'
    row: {return_temperature: '37.5'}
