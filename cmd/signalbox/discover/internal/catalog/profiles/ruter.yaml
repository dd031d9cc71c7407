name: Ruter
priority: 2
topics:
  - pattern: '{authority}/{operator}/{vehicle}/adt/v4'
examples:
  - message: 'ruter/op1/7012/adt/v4/sensors/apc/1 {"traceId":"t1","eventTimestamp":"2026-01-01T06:00:05.5Z","messageNumber":9,"doorRef":"2","alightingCount":3,"boardingCount":8}'
    row: {authority: ruter, channel: '1', door_ref: '2', message_number: '9', operator: op1, vehicle: '7012'}
