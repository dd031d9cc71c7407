name: go-e charger
match: '^/?(go-eCharger/\d+|wattpilot/properties)/nrg[/ ]'
values:
  - field: nrg
    positions: voltage_l1 V, voltage_l2 V, voltage_l3 V, voltage_n V, current_l1 A, current_l2 A, current_l3 A,
      power_l1 W, power_l2 W, power_l3 W, power_n W, power W,
      power_factor_l1 %, power_factor_l2 %, power_factor_l3 %, power_factor_n %
examples:
  - message: 'go-eCharger/000123/nrg [230,229,230,1,15.7,15.7,15.7,3600,3600,3600,0,1080#,99,99,99,0]'
    row: {power: '10805'}
