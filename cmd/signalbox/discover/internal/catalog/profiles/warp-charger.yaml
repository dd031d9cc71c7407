name: WARP charger
match: '^warp\d?/\w+/evse/'
values:
  - {field: allowed_charging_current, unit: A, divide: 1000}
  - {field: cp_pwm_duty_cycle, unit: '%', divide: 10}
examples:
  - message: 'warp3/2a7F/evse/state {"charger_state":3,"allowed_charging_current":1600#}'
    row: {allowed_charging_current: '16.005'}
