name: Zendure
match: '^\S*/properties/report .*"(packData|hyperTmp)"|^solarflow-hub/\S+/batteries/'
values:
  - {field: 'maxTemp|hyperTmp', unit: °C, divide: 10, plus: -273.1}
  - {field: 'totalVol|maxVol|minVol|BatVolt', unit: V, divide: 100}
  - {field: batcur, unit: A, divide: 10}
  - {field: 'socSet|minSoc', unit: '%', divide: 10}
examples:
  - message: '/p1/d1/properties/report {"packData":[{"sn":"A01","maxTemp":284#}]}'
    row: {max_temp: '11.4'}
