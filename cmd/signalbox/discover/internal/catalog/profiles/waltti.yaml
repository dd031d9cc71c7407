name: Waltti
priority: 2
topics:
  - pattern: 'apc-from-vehicle/v1/fi/waltti/{vendor}/{vehicle}'
examples:
  - message: 'apc-from-vehicle/v1/fi/waltti/acme/c7 {"APC":{"messageId":"m1","tst":"2026-01-01T06:00:04.250Z","vehiclecounts":{"countquality":"regular","doorcounts":[{"door":"1","count":[{"class":"adult","in":4,"out":1}]},{"door":"2","count":[{"class":"adult","in":0,"out":3},{"class":"bike","in":1,"out":0}]}]}}}'
    row: {class: bike, door: '2', in_value: '4', vehicle: c7, vendor: acme}
