name: ChirpStack
topics:
  - pattern: 'application/{application}/device/{device}/command/#'
    skip: commands to devices
  - pattern: 'application/{application}/device/{device}'
    key: device
examples:
  - message: 'application/3f1c/device/a84041ffff000001/event/status {"time":"2026-01-01T06:00:05Z","deviceInfo":{"deviceName":"stall-4"},"margin":11,"externalPowerSource":false,"batteryLevelUnavailable":false,"batteryLevel":87.4}'
    row: {battery_level: '87.4', device: a84041ffff000001}
