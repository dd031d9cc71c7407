name: SmartEVSE
match: '^SmartEVSE[-/]'
values:
  - {field: '\w*Current(L\d|Override)?', unit: A, divide: 10}
examples:
  - message: 'SmartEVSE-6214/EVCurrentL1 6#'
    row: {evcurrent_l1: '6.5'}
