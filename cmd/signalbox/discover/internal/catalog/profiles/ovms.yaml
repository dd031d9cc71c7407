name: OVMS
topics:
  - pattern: 'ovms/{user}/{car}/metric'
examples:
  - message: ovms/joe/leaf/metric/v/b/soc 63.5
    row: {car: leaf, soc: '63.5', user: joe}
