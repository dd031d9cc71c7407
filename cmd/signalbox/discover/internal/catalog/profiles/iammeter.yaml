name: IAMMETER
match: '"server" ?: ?"em".*"SN".*"Datas?" ?: ?\['
values:
  - {field: 'Datas?', positions: 'voltage V, amps A, power W, energy_in kWh, energy_out kWh, frequency Hz, power_factor'}
examples:
  - message: 'device/A1B2/realtime {"server":"em","SN":"A1B2","Data":[230.#,1.5,34#,12.5,0,50,0.9]}'
    row: {power: '345'}
  - message: 'device/A1B2/realtime {"server":"em","SN":"A1B2","Datas":[[230.#,1.5,34#,12.5,0,50,0.9],[231.#,2.5,57#,13.5,0,50,0.9]]}'
    row: {power: '575'}
