name: Helsinki HFP
priority: 2
topics:
  - pattern: '/hfp/v2/{journey_type}/{temporal}/{event}/{mode}/{operator}/{vehicle}/#'
    key: operator vehicle
examples:
  - message: '/hfp/v2/journey/ongoing/apc/bus/0022/01288 {"APC":{"desi":"550","tst":"2026-01-01T06:00:05.001Z","vehiclecounts":{"countquality":"regular","vehicleload":31,"vehicleloadratio":0.39,"doorcounts":[{"door":"door1","count":[{"class":"adult","in":5,"out":0}]},{"door":"door2","count":[{"class":"adult","in":0,"out":7},{"class":"pram","in":1,"out":0}]}]}}}'
    row: {door: door2, operator: '0022', vehicle: 01288, vehiclecounts_vehicleload: '31'}
