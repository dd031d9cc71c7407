name: ThermIQ
match: '^ThermIQ/\S+/data '
values:
  - {field: 'r00|d0+', name: outside_temperature, unit: °C}
  - {field: 'r01|d0*1', name: room_temperature_whole, unit: °C}
  - {field: 'r02|d0*2', name: room_temperature_fraction, unit: °C, divide: 10}
  - {field: 'r03|d0*3', name: room_target_whole, unit: °C}
  - {field: 'r04|d0*4', name: room_target_fraction, unit: °C, divide: 10}
  - {field: 'r05|d0*5', name: flow_temperature, unit: °C}
  - {field: 'r06|d0*6', name: return_temperature, unit: °C}
  - {field: 'r07|d0*7', name: hot_water_temperature, unit: °C}
  - {field: 'r08|d0*8', name: brine_out_temperature, unit: °C}
  - {field: 'r09|d0*9', name: brine_in_temperature, unit: °C}
examples:
  - message: 'ThermIQ/ThermIQ-mqtt/data {"Client_Name":"t1","r00":-2,"r01":21,"r02":#}'
    row: {room_temperature_fraction: '0.5'}
