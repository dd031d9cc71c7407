name: Impinj reader
match: '"tagInventoryEvent" ?:'
values:
  - {field: peakRssiCdbm, name: peak_rssi, unit: dBm, divide: 100}
  - {field: transmitPowerCdbm, name: transmit_power, unit: dBm, divide: 100}
examples:
  - message: 'door/events {"hostname":"r1","tagInventoryEvent":{"antennaPort":1,"peakRssiCdbm":-505#}}'
    row: {peak_rssi: '-50.55'}
