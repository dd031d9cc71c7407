name: openHAB
topics:
  - pattern: 'openhab/{item}/state'
examples:
  - message: openhab/Livingroom_Temperature/state 21.4 °C
    row: {item: Livingroom_Temperature, state: '21.4'}
