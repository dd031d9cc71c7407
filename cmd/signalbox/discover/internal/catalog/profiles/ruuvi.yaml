name: Ruuvi
topics:
  - pattern: 'ruuvi/{gateway}/gw_status'
    name: Ruuvi gateway
  - pattern: 'ruuvi/{gateway}/{tag}'
    key: tag
examples:
  - message: 'ruuvi/C1:D2/E3:F4 {"gw_mac":"C1:D2","rssi":-66,"aoa":[],"gwts":"1767247206","ts":"1767247205","data":"0201061BFF9904050F1A5E20C4D0000400FC03E8A0B6420A11E3F4E3F4E3F4","coords":""}'
    row: {tag: 'E3:F4', temperature: '19.33'}
