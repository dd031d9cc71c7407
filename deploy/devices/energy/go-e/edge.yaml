# go-e charger, numbers by place
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM charger' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "go-eCharger/{charger}/nrg"
    format: json
    stream: charger
    time: {from: received}
    columns:
      - {name: charger, from: "{charger}"}
      - {name: volts, from: "$[0]", type: DOUBLE}
      - {name: watts, from: "$[11]", type: DOUBLE}
