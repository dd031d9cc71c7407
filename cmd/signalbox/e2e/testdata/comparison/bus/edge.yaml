mappings:
  - topic: "bus/{id}"
    format: json
    stream: bus
    time: {from: $.ts}
    columns:
      - {name: id, from: "{id}"}
      - {name: route, from: "$.route", type: STRING}
      - {name: passengers, from: "$.passengers", type: BIGINT}
      - {name: capacity, from: "$.capacity", type: BIGINT}
