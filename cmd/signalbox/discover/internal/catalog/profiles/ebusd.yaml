name: ebusd
topics:
  - pattern: 'ebusd/{circuit}'
examples:
  - message: 'ebusd/bai/FlowTemp {"temp":{"value":54.25},"sensor":{"value":"ok"}}'
    row: {circuit: bai, temp: '54.25'}
