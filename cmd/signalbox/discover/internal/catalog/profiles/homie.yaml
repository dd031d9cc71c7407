name: Homie
topics:
  - pattern: 'homie/5/{device}/$description'
    skip: 'device metadata, not readings'
  - pattern: 'homie/5/{device}'
  - pattern: 'homie/{device}/$state'
  - pattern: 'homie/{device}/$stats/+'
  - pattern: 'homie/{device}/{attribute:$}'
    skip: 'device metadata, not readings'
  - pattern: 'homie/{device}/+/{attribute:$}'
    skip: 'device metadata, not readings'
  - pattern: 'homie/{device}/+/+/{attribute:$}'
    skip: 'device metadata, not readings'
  - pattern: 'homie/{device}'
examples:
  - message: homie/kettle/heater/temperature 92.0
    row: {device: kettle, heater_temperature: '92'}
