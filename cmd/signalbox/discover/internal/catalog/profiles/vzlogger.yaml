name: vzlogger
topics:
  - pattern: 'vzlogger/data/{channel}'
examples:
  - message: 'vzlogger/data/chn2/raw { "timestamp": 1767247205321, "value": 1284.0000000000000 }'
    row: {channel: chn2, raw: '1284'}
