name: OpenMQTTGateway
topics:
  - pattern: 'home/{gateway}/BTtoMQTT/presence/{mac}'
    name: OpenMQTTGateway presence
    key: mac
  - pattern: 'home/{gateway}/BTtoMQTT/{mac}'
    key: mac
    foreign_devices: true
  - pattern: 'home/{gateway}/RTL_433toMQTT/{model}'
    name: OpenMQTTGateway radio
  - pattern: 'home/{gateway}/SYStoMQTT'
    name: OpenMQTTGateway system
examples:
  - message: 'home/OMG_hall/BTtoMQTT/A4C138010203 {"id":"A4:C1:38:01:02:03","name":"LYWSD03MMC","rssi":-71,"brand":"Xiaomi","model":"MiJia","type":"THB","tempc":20.9,"tempf":69.62,"hum":44,"batt":83}'
    row: {mac: A4C138010203, tempc: '20.9'}
