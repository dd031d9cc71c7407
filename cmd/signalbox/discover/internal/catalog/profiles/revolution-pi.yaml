name: Revolution Pi
match: '/io/RTDValue_\d+ -?\d+$'
values:
  - {field: 'RTDValue_\d+', unit: °C, divide: 10}
examples:
  - message: 'revpi41233/io/RTDValue_1 47#'
    row: {rtdvalue_1: '47.5'}
