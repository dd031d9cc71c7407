name: Tasmota
priority: 2
topics:
  - pattern: 'tasmota/discovery/#'
    skip: 'device metadata, not readings'
  - pattern: 'cmnd/#'
    skip: commands to devices
  - pattern: 'tele|stat/{device}'
examples:
  - message: 'tele/dual/SENSOR {"Time":"2026-01-01T07:00:05","ENERGY":{"Total":9.5,"Power":[61,0],"Voltage":231,"Current":[0.271,0.000]}}'
    row: {device: dual, power_1: '61'}
