name: Refoss
priority: 1 # before Meross, whose match is wider
match: '^/appliance/\w+/publish .*"Appliance\.Control\.ElectricityX"'
values:
  - {field: voltage, unit: V, divide: 1000}
  - {field: current, unit: A, divide: 1000}
  - {field: power, unit: W, divide: 1000}
  - {field: mConsume, unit: Wh}
examples:
  - message: '/appliance/2408ab/publish {"header":{"namespace":"Appliance.Control.ElectricityX"},"payload":{"voltage":23121#}}'
    row: {voltage: '231.215'}
