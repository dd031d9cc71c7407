name: Z-Wave
topics:
  - pattern: 'zwave/_CLIENTS/{gateway}'
    name: Z-Wave gateway
  - pattern: 'zwave/{location}/{node}/32|37|38|48|49|50|51|64|66|67|68|91|98|102|112|113|114|128|132|134|basic|switch_binary|switch_multilevel|sensor_binary|sensor_multilevel|meter|switch_color|thermostat_mode|thermostat_operating_state|thermostat_setpoint|thermostat_fan_mode|central_scene|door_lock|barrier_operator|configuration|notification|manufacturer_specific|battery|wake_up|version/{endpoint}'
    key: location node endpoint
  - pattern: 'zwave/{node}/32|37|38|48|49|50|51|64|66|67|68|91|98|102|112|113|114|128|132|134|basic|switch_binary|switch_multilevel|sensor_binary|sensor_multilevel|meter|switch_color|thermostat_mode|thermostat_operating_state|thermostat_setpoint|thermostat_fan_mode|central_scene|door_lock|barrier_operator|configuration|notification|manufacturer_specific|battery|wake_up|version/{endpoint}'
    key: node endpoint
  - pattern: 'zwave/{node}/status|lastActive|nodeinfo'
    name: Z-Wave node
    key: node
  - pattern: 'zwave/{location}/{node}/status|lastActive|nodeinfo'
    name: Z-Wave node
    key: location node
examples:
  - message: 'zwave/4/49/0/Air_temperature {"time":1767247205000,"value":21.5}'
    row: {air_temperature: '21.5', endpoint: '0', node: '4'}
