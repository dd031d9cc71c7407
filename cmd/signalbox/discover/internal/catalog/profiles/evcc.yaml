name: evcc
topics:
  - pattern: evcc
examples:
  - message: evcc/site/greenShareHome 0.42
    row: {green_share_home: '0.42'}
