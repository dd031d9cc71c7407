name: 'go-e charger, API 1'
match: '^/?go-eCharger/\d+/status \{"version" ?: ?"B"'
values:
  - field: nrg
    positions: voltage_l1 V, voltage_l2 V, voltage_l3 V, voltage_n V, current_l1 A 10, current_l2 A 10, current_l3 A 10,
      power_l1 kW 10, power_l2 kW 10, power_l3 kW 10, power_n kW 10, power kW 100,
      power_factor_l1 %, power_factor_l2 %, power_factor_l3 %, power_factor_n %
  - {field: eto, unit: kWh, divide: 10}
  - {field: dws, unit: Wh, divide: 360}
examples:
  - message: 'go-eCharger/000123/status {"version":"B","eto":"3187#","nrg":[230,229,230,1,157,157,157,36,36,36,0,108#,99,99,99,0]}'
    row: {power: '10.85'}
