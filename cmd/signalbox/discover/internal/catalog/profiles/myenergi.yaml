name: myenergi
match: '"sno" ?:.*"(zmo|ectp1)" ?:'
values:
  - {field: vol, name: voltage, unit: V, divide: 10}
  - {field: 'div|grd|gen|ectp\d', unit: W}
examples:
  - message: 'myenergi/zappi {"sno":16204471,"ectp1":1617,"vol":232#}'
    row: {voltage: '232.5'}
