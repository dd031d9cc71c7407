name: EcoFlow PowerStream
match: '/HW5\w+/quota .*"(pv1InputWatts|invOutputWatts)"'
values:
  - {field: '\w+Watts', unit: W, divide: 10}
  - {field: '\w+Volt', unit: V, divide: 10}
  - {field: '(pv\d|bat)InputCur', unit: A, divide: 10}
  - {field: '\w+Temp', unit: °C, divide: 10}
  - {field: invFreq, unit: Hz, divide: 10}
examples:
  - message: '/open/a1/HW51ZOH4/quota {"pv1InputWatts":49#,"pv1InputCur":14}'
    row: {pv1input_watts: '49.5'}
