# ifm IO-Link master
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM iolink' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "ifm/{master}"
    format: json
    stream: iolink
    time: {from: received}
    columns:
      - {name: master, from: "{master}"}
      - {name: data, from: "$.data.payload['/iolinkmaster/port[1]/iolinkdevice/pdin'].data"}
