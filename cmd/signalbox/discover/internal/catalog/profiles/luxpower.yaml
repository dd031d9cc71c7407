name: LuxPower
topics:
  - pattern: 'lxp/{inverter}/inputs/*'
examples:
  - message: 'lxp/BA100/inputs/1 {"soc":47,"time":1767247201}'
    row: {inverter: BA100, soc: '47'}
