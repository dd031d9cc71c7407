name: 'Davis WeatherLink, rain in inches'
match: '"rain_size" ?: ?1\b'
values:
  - {field: 'rainfall_(daily|monthly|year|last_\d+_(min|hr))|rain_storm(_last)?', unit: in, divide: 100}
  - {field: 'rain_rate_(last|hi|hi_last_15_min)', unit: in/h, divide: 100}
examples:
  - message: 'wll/now {"temp":39.#,"rain_size":1,"rain_rate_last":#}'
    row: {rain_rate_last: '0.05'}
