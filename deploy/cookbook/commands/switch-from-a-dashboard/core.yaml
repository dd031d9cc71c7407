# The recipe needs a node with an MQTT sink. Add this to the settings of every node.

mqtt: {brokers: ["tcp://broker:1883"]}
