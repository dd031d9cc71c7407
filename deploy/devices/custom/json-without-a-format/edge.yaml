# JSON where line protocol is expected
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM nothing' | signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "lp/{x}"
