name: Shelly
priority: 2
topics:
  - pattern: shellies/command
    skip: commands to devices
  - pattern: 'shellies/{device:shelly}/+/+/command'
    skip: commands to devices
  - pattern: 'shellies/{device:shelly}'
  - pattern: '{device:shelly}/rpc'
    skip: commands to devices
  - pattern: '{device:shelly}'
examples:
  - message: shellies/shelly25-C0FFEE/relay/1/power 118.42
    row: {channel: '1', device: shelly25-C0FFEE, power: '118.42'}
  - message: 'shellyplus1pm-a1/events/rpc {"src":"shellyplus1pm-a1","dst":"shellyplus1pm-a1/events","method":"NotifyStatus","params":{"ts":1767247207.13,"switch:0":{"id":0,"apower":42.7}}}'
    row: {apower: '42.7', device: shellyplus1pm-a1}
