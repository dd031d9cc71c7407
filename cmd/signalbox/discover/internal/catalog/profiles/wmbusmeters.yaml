name: wmbusmeters
topics:
  - pattern: 'wmbusmeters/{meter}'
examples:
  - message: 'wmbusmeters/Flat12 {"media":"cold water","meter":"multical21","name":"Flat12","id":"76340001","status":"DRY","total_m3":166.408,"target_m3":166.2,"current_status":"DRY","timestamp":"2026-01-01T06:00:05Z"}'
    row: {meter: Flat12, target_m3: '166.2'}
