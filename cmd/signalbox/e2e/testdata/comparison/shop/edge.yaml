mappings:
  - topic: "freezer/{id}"
    format: json
    stream: freezer
    time: {from: received}
    columns:
      - {name: id, from: "{id}"}
      - {name: celsius, from: "$.celsius", type: DOUBLE}
