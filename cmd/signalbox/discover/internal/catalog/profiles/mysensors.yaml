name: MySensors
topics:
  - pattern: 'mygateway1-out/+/+/0/#'
    skip: 'device metadata, not readings'
  - pattern: 'mysensors-out/+/+/0/#'
    skip: 'device metadata, not readings'
  - pattern: 'mygateway1-out|mysensors-out/{node}/255/3/*'
  - pattern: 'mygateway1-out|mysensors-out/{node}/{child}/1/*'
match: '^my\w+-out/\d+/\d+/1/[01]/\d+ '
values:
  - {field: '0', name: temperature}
  - {field: '1', name: humidity, unit: '%'}
  - {field: '2', name: status}
  - {field: '3', name: percent, unit: '%'}
  - {field: '4', name: pressure}
  - {field: '6', name: rain}
  - {field: '8', name: wind}
  - {field: '9', name: gust}
  - {field: '10', name: direction}
  - {field: '12', name: weight}
  - {field: '13', name: distance}
  - {field: '16', name: tripped}
  - {field: '17', name: power, unit: W}
  - {field: '18', name: energy, unit: kWh}
  - {field: '23', name: light}
  - {field: '34', name: flow}
  - {field: '35', name: volume}
  - {field: '38', name: voltage, unit: V}
  - {field: '39', name: amps, unit: A}
examples:
  - message: mygateway1-out/3/1/1/0/0 20.6
    row: {child: '1', node: '3', temperature: '20.6'}
  - message: 'mysensors-out/3/0/1/0/1 54.#'
    row: {humidity: '54.5'}
