# Add this to core.yaml on every node of the northern region. For the next one: sed s/north/south/g north.yaml
# Nothing here may be the same in two regions.

archive: # for Spark
  to: /mnt/archive/north
  every: 1m
kafka: # for the hub
  brokers: ["kafka1:9092"]
  prefix: north
  tables: [bus_now, route_load]
cassandra:
  hosts: [cass1, cass2]
  keyspace: north
mqtt:
  brokers: ["tcp://broker:1883"]
  prefix: signalbox/north
