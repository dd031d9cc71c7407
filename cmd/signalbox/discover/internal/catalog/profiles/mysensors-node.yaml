name: MySensors node
match: '^my\w+-out/\d+/255/3/[01]/\d+ '
values:
  - {field: '0', name: battery, unit: '%'}
  - {field: '11', name: sketch}
  - {field: '12', name: version}
examples:
  - message: 'mygateway1-out/3/255/3/0/0 6#'
    row: {battery: '65'}
