# sensor.community, particles
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM air' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "airrohr/{sensor}"
    format: json
    stream: air
    time: {from: received}
    columns:
      - {name: sensor, from: "$.esp8266id"}
      - {name: pm10, from: "$.sensordatavalues[?@.value_type=='SDS_P1'].value", type: DOUBLE}
      - {name: pm25, from: "$.sensordatavalues[?@.value_type=='SDS_P2'].value", type: DOUBLE}
      - {name: celsius, from: "$.sensordatavalues[?@.value_type=='BME280_temperature'].value", type: DOUBLE}
