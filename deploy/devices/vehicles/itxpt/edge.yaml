# ITxPT, a position as XML
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM itxpt' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "itxpt/gnss"
    format: xml
    stream: itxpt
    time: {from: received}
    columns: [{name: lat, from: "$.GNSSLocationDelivery.GNSSLocation.Latitude.Degree", type: DOUBLE}]
