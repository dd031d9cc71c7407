name: emonhub
topics:
  - pattern: 'emonhub/rx/{node}'
examples:
  - message: 'emonhub/rx/10/values 214,0,19.25,-61'
    row: {node: '10', value_3: '19.25'}
