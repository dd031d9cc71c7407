name: Ingics gateway
match: '^\S+ \$(GPRP|LRAD|1MAD|RSPR),'
values:
  - {field: '.*', positions: 'report_type, mac, gateway, rssi dBm, data, time'}
examples:
  - message: 'igs/pub $GPRP,0C61CF331B6A,F008D17CD756,-7#,0201061AFF4C000215'
    row: {rssi: '-75'}
