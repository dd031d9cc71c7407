name: Victron
topics:
  - pattern: 'N/{site}/{service}/{instance}/Dc/0'
  - pattern: 'N/{site}/{service}/{instance}'
  - pattern: 'R/#'
    skip: commands to devices
  - pattern: 'W/#'
    skip: commands to devices
examples:
  - message: 'N/c0619ab20000/vebus/276/Mode {"value":3}'
    row: {instance: '276', mode: '3', service: vebus, site: c0619ab20000}
