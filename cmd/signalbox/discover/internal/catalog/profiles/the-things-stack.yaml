name: The Things Stack
topics:
  - pattern: 'v3/{application}/devices/{device}/down/#'
    skip: commands to devices
  - pattern: 'v3/{application}/devices/{device}'
examples:
  - message: 'v3/field@ttn/devices/lse01-3/up {"received_at":"2026-01-01T06:00:05Z","uplink_message":{"decoded_payload":{"Bat":3.61,"TempC_DS18B20":"0.00","conduct_SOIL":54,"temp_SOIL":"3.87","water_SOIL":"22.10"}}}'
    row: {application: 'field@ttn', device: lse01-3, temp_c_ds18b20: '0'}
