# rtl_433, one value a topic
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM rtl' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "rtl_433/{receiver}/devices/#"
    format: text
    stream: rtl
    columns:
      - {name: device, from: "{#}"}
      - {name: value, from: "$"}
