name: Ring
match: '^ring/\S+/(info/state|attributes) '
time: received
examples:
  - message: 'ring/home/alarm/24e86d4c/info/state {"batteryLevel":6#,"lastCommTime":OLD}'
    row: {time: '2026-03-17T06:05:05.000000Z'}
