name: DJI aircraft
match: '^thing/product/\w+/osd .*"attitude_head"'
values:
  - {field: wind_speed, unit: m/s, divide: 10}
examples:
  - message: 'thing/product/1581F6/osd {"data":{"attitude_head":12.#,"wind_speed":3#}}'
    row: {wind_speed: '3.5'}
