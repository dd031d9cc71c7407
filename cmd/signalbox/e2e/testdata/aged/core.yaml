mqtt: {brokers: ["BROKER"], tables: [doors]}
cassandra:
  hosts: ["CASSANDRA"]
  keyspace: KEYSPACE
  create_schema: true
  replication: "{'class': 'SimpleStrategy', 'replication_factor': 1}"
  tables: [crowded, route_load, hours, days, figures, bus_now, doors]
