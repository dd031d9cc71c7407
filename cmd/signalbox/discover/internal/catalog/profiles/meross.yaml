name: Meross
match: '^/appliance/\w+/publish .*"Appliance\.(Control\.(Electricity|Thermostat)|Hub\.Mts100)'
values:
  - {field: '(current|heat|cool|eco|manual|target)Temp|room|currentSet|comfort|economy', unit: °C, divide: 10}
  - {field: voltage, unit: V, divide: 10}
  - {field: current, unit: A, divide: 1000}
  - {field: power, unit: W, divide: 1000}
examples:
  - message: '/appliance/2103ab/publish {"header":{"namespace":"Appliance.Control.Electricity"},"payload":{"power":41230#}}'
    row: {power: '412.305'}
