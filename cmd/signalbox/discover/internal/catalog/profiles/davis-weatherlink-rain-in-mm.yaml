name: 'Davis WeatherLink, rain in mm'
match: '"rain_size" ?: ?2\b'
values:
  - {field: 'rainfall_(daily|monthly|year|last_\d+_(min|hr))|rain_storm(_last)?', unit: mm, divide: 5}
  - {field: 'rain_rate_(last|hi|hi_last_15_min)', unit: mm/h, divide: 5}
examples:
  - message: 'wll/now {"temp":39.#,"rain_size":2,"rainfall_daily":#}'
    row: {rainfall_daily: '1'}
