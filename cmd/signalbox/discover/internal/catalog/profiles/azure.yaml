name: Azure
topics:
  - pattern: 'devices/{device}/messages/events/{properties}'
    key: 'device {properties}?'
examples:
  - message: 'devices/mxchip/messages/events/temperatureAlert=false {"messageId":77,"deviceId":"Raspberry Pi Client","temperature":26.131,"humidity":69.2}'
    row: {device: mxchip, temperature: '26.131'}
