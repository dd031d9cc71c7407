name: Teltonika
topics:
  - pattern: '{imei:35}/data'
  - pattern: '{imei:86}/data'
examples:
  - message: '350000000000001/data {"state":{"reported":{"ts":1767247205000,"pr":0,"latlng":"54.694261,25.262070","alt":112,"ang":74,"sat":14,"sp":48,"evt":0,"239":1,"240":1,"21":4,"66":13870}}}'
    row: {alt: '112', imei: '350000000000001'}
