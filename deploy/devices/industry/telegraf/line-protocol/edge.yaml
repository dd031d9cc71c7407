# Telegraf, line protocol
#
# Decode the sample messages in this folder:
#   echo 'SELECT * FROM modbus_line' |
#     signalbox replay --schema stream.sql --edge edge.yaml --input messages.log --query -

mappings:
  - topic: "telegraf/{host}/modbus"
