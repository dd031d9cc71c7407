name: Smart Citizen Kit
match: '^device/sck/\w+/readings \{"data"'
values:
  - {field: id, codes: {10: battery, 12: temperature, 13: humidity, 14: light, 29: noise, 53: noise, 55: temperature, 56: humidity, 58: pressure, 87: pm2.5, 88: pm10, 89: pm1}}
examples:
  - message: 'device/sck/da285b/readings {"data":[{"sensors":[{"id":10,"value":88},{"id":12,"value":4.#}]}]}'
    row: {temperature: '4.5'}
